package consensus

import "github.com/clatter-go/clatter/consensus/internal/config"

// Pace is a timing profile: the Tick, the ticks per Heartbeat and before an Election, and the
// DiskStall after which a leader hands over to voters with faster disks.
//
// Deprecated: This is internal wiring. Use node.Pace and its constants.
type Pace = config.Pace

// LAN elects a leader in up to 0.62 s, Fast in 155 ms and WAN in 3.1 s.
//
// Deprecated: This is internal wiring. Use node.Pace and its constants.
var LAN, Fast, WAN = config.LAN, config.Fast, config.WAN

// Retention limits a voter's log. A snapshot is due after so many Entries or Snapshot bytes. Trail
// bytes are always kept, and up to Keep bytes for a voter that lags. A zero field has its default.
//
// Deprecated: This is internal wiring. Use node.Start, which limits the log by itself.
type Retention = config.Retention

// Config is the argument of [Start]. Package node fills it in from its own Config.
//
// Deprecated: This is internal wiring. Use node.Start with a node.Config.
type Config = config.Config

// Roster is what an Engine needs from gossip: Peers, Changed, Announce and Seeds. They do not block.
//
// Deprecated: This is internal wiring. Use node.Node.Members and node.Node.Status.
type Roster = config.Roster

// Peer is a node that gossip knows.
//
// Deprecated: This is internal wiring. Use node.Node.Members and node.Node.Status.
type Peer = config.Peer

// Announcement is what a node gossips about its part in the consensus.
//
// Deprecated: This is internal wiring. Use node.Node.Members and node.Node.Status.
type Announcement = config.Announcement

// A node announces PhaseFresh until it has a cluster, and then PhaseFormed.
//
// Deprecated: This is internal wiring. Use node.Node.Members and node.Node.Status.
const PhaseFresh, PhaseFormed = config.PhaseFresh, config.PhaseFormed
