package consensus

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
)

// Pace is a timing profile: the Tick, the ticks per Heartbeat and before an Election, and the
// DiskStall that makes a leader step down.
type Pace config.Pace

// LAN elects a leader in up to 0.62 s, Fast in 155 ms and WAN in 3.1 s.
var LAN, Fast, WAN = Pace(config.LAN), Pace(config.Fast), Pace(config.WAN)

// Retention limits a voter's log. A snapshot is due after so many Entries or Snapshot bytes. Trail
// bytes are always kept, and up to Keep bytes for a voter that lags. A zero field has its default.
type Retention config.Retention

// Config is the argument of [Start]. config.Config documents the fields.
type Config struct {
	Name                        string
	Boot                        uint64
	Cluster                     string
	FS                          vfs.FS
	Dir                         string
	Transport                   *transport.Transport
	Roster                      Roster
	Access                      access.Checker
	Barred                      func(in bool, strangers []string) error
	OnLeader                    func(name string, term uint64)
	Expect, Voters, Standbys    int
	ReplaceAfter, FinalizeAfter time.Duration
	FoundAlone, NonVoter        bool
	Zone                        string
	Pace                        Pace
	Retain                      Retention
	Logger                      *slog.Logger
}

// Roster is what an Engine needs from gossip. Its methods do not block.
type Roster interface {
	Peers() []Peer            // the other nodes, including dead ones
	Changed() <-chan struct{} // closed at the next change of Peers
	Announce(Announcement)    // replaces what peers see of this node
	Seeds() []netip.AddrPort  // all configured and discovered addresses
}

// Peer is a node that gossip knows.
type Peer struct {
	Name          string
	Boot          uint64
	Addr          netip.AddrPort
	Zone          string
	Dead, Leaving bool
	Announcement
}

// Announcement is what a node gossips about its part in the consensus.
type Announcement config.Announcement

// A node announces PhaseFresh until it has a cluster, and then PhaseFormed.
const PhaseFresh, PhaseFormed = config.PhaseFresh, config.PhaseFormed
