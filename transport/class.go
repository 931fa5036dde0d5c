package transport

import "fmt"

// Class is what a stream is for. It is the first byte of the stream, and decides on
// which connection it runs, how large its frames may be and how many of it run here
// at once; a stream beyond that is refused with [ErrOverloaded] at its opener. The streams of
// clients (see [Config].Client) have totals of their own, in addition to those below.
type Class byte

const (
	classControl Class = 0x01
	// classGossip carries memberlist's streams, as they are.
	classGossip Class = 0x10
	// ClassRaftCtl carries heartbeats, votes and read rounds: small, never behind a
	// large append. Frames to 64 KiB, 4 streams a peer, 256 in all.
	ClassRaftCtl Class = 0x20
	// ClassRaftLog carries appends and their answers. Frames to 4 MiB + 64 KiB,
	// 4 streams a peer, 256 in all.
	ClassRaftLog Class = 0x21
	// ClassCommand carries commands to the leader and answers and events back.
	// Frames to 4 MiB, 68 streams a peer, 1024 in all.
	ClassCommand Class = 0x28
	// classRPC carries calls, one at a time on each stream.
	classRPC Class = 0x30
	// ClassWatch carries changes to a watcher. Frames to 4 MiB, 256 streams a peer,
	// 4096 in all.
	ClassWatch Class = 0x31
	// ClassSite carries calls to and between the gateways of sites. Frames to 4 MiB, 448 streams
	// a peer, 2048 in all.
	ClassSite Class = 0x38
	// ClassBulk carries snapshots and large blobs on a connection of its own, so that
	// they stand in front of nothing else. Frames to 1 MiB, 4 streams a peer, 16 in all.
	ClassBulk Class = 0x40
)

// rules of a class.
//
// A class has its rules in one place, because each of them is a promise to the other
// classes: without a largest frame one reader could take all memory, and without a number of
// streams one peer could take all goroutines.
type rules struct {
	name     string
	purpose  purpose
	maxFrame int // largest payload of a frame
	perPeer  int // streams a peer may have open to us
	perNode  int // streams all peers but clients may have open to us
	clients  int // streams all clients may have open to us
	buffer   int // of the frame reader
}

// classes is read only: it is looked at from many goroutines without a lock.
var classes = map[Class]rules{
	classGossip:  {"gossip", ctl, 0, 8, 128, 128, 0},
	ClassRaftCtl: {"raft-ctl", ctl, 64 << 10, 4, 256, 0, 16 << 10},
	ClassRaftLog: {"raft-log", ctl, 4<<20 + 64<<10, 4, 256, 0, 64 << 10},
	// A voter passes on up to 64 streams of nodes that do not reach the leader themselves.
	ClassCommand: {"command", ctl, 4 << 20, 4 + 64, 1024, 2 * maxClients, 32 << 10},
	// More than a peer has calls in flight: a stream is free here a moment after its answer is there.
	classRPC:   {"rpc", ctl, rpcFrame, 3 * maxCallsToPeer / 2, 4096, 8 * maxClients, 4 << 10},
	ClassWatch: {"watch", ctl, 4 << 20, 256, 4096, 4096, 4 << 10},
	// One stream of a connection's 512 for each caller, which leaves some for calls and gossip.
	ClassSite: {"site", ctl, 4 << 20, 448, 2048, 2048, 16 << 10},
	// A frame of a snapshot is small compared with the window, so that a sender who must
	// slow down can do so between two frames.
	ClassBulk: {"bulk", bulk, 1 << 20, 4, 16, 16, 64 << 10},
}

// String is the name of the class.
func (c Class) String() string {
	if r, ok := classes[c]; ok {
		return r.name
	}
	return fmt.Sprintf("class 0x%02x", byte(c))
}

// purpose tells the connections of a pair of nodes apart.
type purpose uint8

const (
	ctl  purpose = iota // all but large transfers
	bulk                // large transfers, opened on demand
	purposes
)

// String is the name of the purpose.
func (p purpose) String() string { return [...]string{"ctl", "bulk"}[p] }

// framed tells whether streams of the class are for rooms to open and to handle.
func (c Class) framed() bool {
	_, known := classes[c]
	return known && c != classRPC && c != classGossip
}
