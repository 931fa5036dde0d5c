package membership

import (
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/transport"
)

// Config is what Start needs. Only Transport must be set.
type Config struct {
	// Transport carries the gossip and names this node. The List does not close it.
	Transport *transport.Transport

	// Join has the seeds: "host:port", "dns://name:port", "srv://_service._udp.name", or
	// "file:///path" with a list of those; or "lan://", which needs no address. One
	// that answers is enough: it names all others. More of them find one another even if
	// some are down. An element may hold several seeds, separated by commas or white space;
	// padding, quotes and empty elements are ignored. Default none.
	Join []string

	// Discover finds addresses beside Join. Default none.
	Discover Discoverer

	// TraceSeeds dials seeds that no member advertises, such as load balancers, to find the nodes behind
	// them; see [List.Forwards]. Default false.
	TraceSeeds bool

	// Pace is the timing. Default LAN.
	Pace Pace

	// Zone is the node's failure domain, told to all. Default "".
	Zone string

	// Labels are told to all. With Zone, and a byte for the length of each text, they have
	// at most 220 bytes: they travel in every message about this node. Default none.
	Labels map[string]string

	// ClusterID is [Note].Cluster from the first packet on. Set it if the node already belongs
	// to a cluster, so that it is never a member of another one. Default 0: none yet.
	ClusterID uint64

	// Logger receives what happens. Default slog.Default().
	Logger *slog.Logger

	// Seed is that of the order in which seeds are tried, and of jitter. Default random; a
	// test that is to run twice the same sets it.
	Seed uint64

	air air // what a test puts in the place of the network's multicast
}

// Pace trades the speed of noticing a failure for tolerance of slow hosts and networks.
type Pace uint8

// Paces. The times are from a crash until all of 5 nodes have seen it. Any number of
// crashes in a cluster of any size is seen within 15 s at LAN, 7.5 s at Fast and 75 s at WAN.
const (
	LAN  Pace = iota // 5 to 7 s; bears hosts that stall for a second
	Fast             // 2 to 3 s; hosts with CPU to spare
	WAN              // 30 to 60 s; round trips of 600 ms
)

// tuning is what a Pace sets.
type tuning struct {
	base func() *memberlist.Config

	// One member is probed each probe, in turn, and is suspected if neither it nor others
	// on its behalf answer in that time; after probeTimeout others are asked to try.
	probe, probeTimeout time.Duration

	// suspicion times log10(n), which counts as 1 below ten members, times probe is how
	// long a suspect has at least to say that it lives. More of it bears slower hosts and
	// tells of failures later. The detector allows 1 + suspicion probes of silence at any size.
	suspicion int

	// gossip is the time between two packets of news. More of it delays them, less sends
	// the same news in smaller packets.
	gossip time.Duration

	// firstRetry and patience are the first pause between joins and how long each may dial.
	// Both grow: they are short at first, because a seed that is not up yet cannot say so.
	firstRetry, patience time.Duration

	// missed is when a dead node is surely known as such. Whoever is held alive longer lives.
	missed time.Duration
}

var tunings = map[Pace]tuning{
	LAN: {memberlist.DefaultLANConfig, time.Second, 500 * time.Millisecond, 4,
		50 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, time.Minute},
	Fast: {memberlist.DefaultLANConfig, 500 * time.Millisecond, 250 * time.Millisecond, 3,
		50 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 30 * time.Second},
	WAN: {memberlist.DefaultWANConfig, 5 * time.Second, 3 * time.Second, 6,
		200 * time.Millisecond, 500 * time.Millisecond, time.Second, 5 * time.Minute},
}

// exchangeTimeout bounds every stream of gossip: a dial, a state exchange, a ping.
const exchangeTimeout = 3 * time.Second

// retransmit times log10(n+1), rounded up, is how often a node passes a message on, each
// time to somebody at random. With memberlist's 4 one message in 300 misses a node of
// six, until the next exchange of states; with 8 one in 100 000.
const retransmit = 8

// uncounted is the most that memberlist adds to a packet that it has filled to UDPBufferSize:
// 5 bytes of checksum on gossip, or 2 bytes of length on a probe that carries gossip.
const uncounted = 5

// check finds all that is wrong at once and returns the sources that Join and
// Discover name.
func (c *Config) check() ([]*source, error) {
	var errs []error
	if c.Transport == nil {
		errs = append(errs, errors.New("Transport is missing"))
	}
	// All faults are told at once: who mends one at a time restarts a service each time.
	if _, known := tunings[c.Pace]; !known {
		errs = append(errs, fmt.Errorf("Pace %d: want LAN, Fast or WAN", c.Pace))
	}
	if err := CheckLabels(c.Zone, c.Labels); err != nil {
		errs = append(errs, fmt.Errorf("Zone, Labels: %w", err))
	}
	sources, err := sourcesOf(address.Seeds(c.Join...))
	if err != nil {
		errs = append(errs, fmt.Errorf("Join: %w", err))
	}
	if c.Discover != nil {
		sources = append(sources, &source{name: "Discover", from: c.Discover})
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return sources, errors.Join(errs...)
}

// gossipConfig sets memberlist up so that its traps stay shut: packets that fit with
// the transport's seal, no encryption and compression of its own, no label (which
// would look like QUIC on the shared socket), joins that give up early.
func gossipConfig(name string, t tuning, p *port, g *gossip, l *logs) *memberlist.Config {
	c := t.base()
	c.Name = name
	c.Transport = p
	c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = t.probe, t.probeTimeout, t.suspicion
	c.GossipInterval = t.gossip
	c.RetransmitMult = retransmit
	// The exchange of full states is what catches whatever gossip has missed; in a small
	// cluster it costs next to nothing.
	c.PushPullInterval /= 2
	c.TCPTimeout = exchangeTimeout
	c.UDPBufferSize = transport.MaxPacket - uncounted
	// Compressed and encrypted together leak what is said through its length, and the packets
	// are small.
	c.EnableCompression = false
	// What does not fit memberlist drops, and the next exchange of whole states may be far away.
	c.HandoffQueueDepth = 4096
	c.DeadNodeReclaimTime = 0 // names are unique to a start: nothing to reclaim
	c.Delegate, c.Events, c.Alive, c.Conflict, c.Ping = g, g, g, g, g
	c.Logger = log.New(l, "", 0)
	return c
}

// spread is how long this node gossips a message of its own among n members:
// RetransmitMult * ceil(log10(n+1)) times, GossipNodes at most a round. Four rounds are
// enough to leave the rest to those who have heard it.
func spread(c *memberlist.Config, n int) time.Duration {
	sends := c.RetransmitMult * int(math.Ceil(math.Log10(float64(n+1))))
	each := max(1, min(c.GossipNodes, n-1))
	return time.Duration(min((sends+each-1)/each, 4)+1) * c.GossipInterval
}
