package shard

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/duration"
)

// Limits of a group.
const (
	MaxShards     = 50_000
	MaxName       = 128 // bytes of a shard's name
	MaxWeight     = 1_000_000
	MaxCheckpoint = 64 << 10 // bytes

	maxGroupName  = 100     // after escaping; a lock's name must hold it and MaxName
	maxDefinition = 4 << 10 // encoded
)

// Config describes a group and this node's part in it. With neither Count nor Named, the node
// accepts the group that the cluster has.
type Config struct {
	// Count makes a group of the shards "0" to Count-1. The first Run stores it. After that it must
	// equal the stored count, which [Group.Resize] changes.
	Count int
	// Named makes a group whose shards come and go with [Group.Add] and [Group.Remove].
	Named bool

	// Weight is this node's share of the load, relative to the others. Default 1.
	Weight int
	// MaxPerNode is the most shards that this node runs. A function that has outlived its lease
	// counts only while other nodes have room. Default: no limit.
	MaxPerNode int
	// Labels are those that this node must have to get any shard. Besides node.Config.Labels, every
	// node has "node" and "zone". [Definition] restricts single shards.
	Labels map[string]string

	// Grace is how long a node may be away and still get its shards back. Other nodes run them
	// meanwhile. Default 2 min. The value of the longest-serving node applies.
	Grace time.Duration
	// MoveRate is the most running shards that move in a second. The shards of a node that has left
	// or died do not count. Default 100. The value of the longest-serving node applies.
	MoveRate float64

	// TTL is the length of the lease on this node's shards. Default node.Config.SessionTTL.
	TTL time.Duration
	// Backoff is the pause before a function is restarted. It doubles with each failure in a row, on
	// any node, up to 32 times its value. Default 1 s.
	Backoff time.Duration
	// StuckAfter is how long a function may take to return before it is reported. Default 10 s.
	StuckAfter time.Duration

	// Addr is where this node serves requests for its shards: "host:port", ":port" for the node's own
	// IP address, or "https://host:port". [Group.Handler] needs it.
	Addr string
	// Transport forwards the requests of [Group.Handler]. The default uses no proxy, and speaks HTTP/2
	// without TLS if the client and the owner do.
	Transport http.RoundTripper
}

func (c Config) check() error {
	switch {
	case c.Count < 0 || c.Count > MaxShards:
		return invalid("Count is %d, and must be from 1 to %d", c.Count, MaxShards)
	case c.Count > 0 && c.Named:
		return invalid("set either Count or Named, not both")
	case c.Weight < 0 || c.Weight > MaxWeight:
		return invalid("Weight is %d, and must be from 1 to %d", c.Weight, MaxWeight)
	case c.MaxPerNode < 0:
		return invalid("MaxPerNode is negative")
	case c.MoveRate != 0 && !(c.MoveRate >= 0.001):
		return invalid("MoveRate is %v, and must be at least 0.001", c.MoveRate)
	case c.Backoff > 24*time.Hour:
		return invalid("Backoff is %v, and may be at most 24h", c.Backoff)
	}
	for name, d := range map[string]time.Duration{"Grace": c.Grace, "TTL": c.TTL, "Backoff": c.Backoff, "StuckAfter": c.StuckAfter} {
		if d < 0 {
			return invalid("%s is negative", name)
		}
		if err := duration.Interval(d); err != nil {
			return invalid("%s %v", name, err)
		}
	}
	if c.Addr == "" {
		return nil
	}
	_, err := parseAddr(c.Addr)
	return err
}

func (c Config) withDefaults() Config {
	c.Weight = cmp.Or(c.Weight, 1)
	c.Labels = maps.Clone(c.Labels)
	c.Grace = cmp.Or(c.Grace, 2*time.Minute)
	c.MoveRate = cmp.Or(c.MoveRate, 100)
	c.Backoff = cmp.Or(c.Backoff, time.Second)
	c.StuckAfter = cmp.Or(c.StuckAfter, 10*time.Second)
	return c
}

// declares reports whether the Config says which shards there are.
func (c *Config) declares() bool { return c.Count > 0 || c.Named }

func parseAddr(addr string) (*url.URL, error) {
	full, bare := addr, !strings.Contains(addr, "://")
	if bare {
		full = "http://" + addr
	}
	u, err := url.Parse(full)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" ||
		(bare && u.Port() == "") || u.Port() == "0" || u.User != nil || u.RequestURI() != "/" {
		return nil, invalid("Addr is %s, and must be host:port, :port or https://host:port", display.Quote(addr))
	}
	return u, nil
}

// advertised replaces a missing or unspecified host in addr with that of the node.
func advertised(addr, nodeAddr string) string {
	u, err := parseAddr(addr)
	if err != nil || (u.Hostname() != "" && !net.ParseIP(u.Hostname()).IsUnspecified()) {
		return addr
	}
	host, _, _ := net.SplitHostPort(nodeAddr)
	return strings.Replace(addr, u.Host, net.JoinHostPort(host, u.Port()), 1)
}
