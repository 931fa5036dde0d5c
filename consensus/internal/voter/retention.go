package voter

import (
	"sync"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/wait"
)

const deadTicks = 3000 // without a word a voter no longer keeps the log: a minute at LAN

// compactable returns how far the log may be let go once there is a snapshot of index:
//
//	behind the snapshot               all stays: it is nowhere else
//	the last Trail bytes              stay, whoever needs them
//	what a living voter lacks         stays, up to Keep bytes of the whole log
//	behind a snapshot under way       stays, however much that is
//
// Only the leader knows what the others lack. A follower may have to serve them tomorrow, so it keeps
// as much as its snapshot is large: beyond that, the snapshot is cheaper to send.
func (v *Voter) compactable(index uint64) uint64 {
	// Whoever joins is sent the snapshot, so nobody will need the log before it.
	if len(members(v.conf.Load())) == 1 {
		return index
	}
	r := config.RetentionOf(v.cfg)
	to := min(index, v.log.Behind(r.Trail))
	if view := v.view.Load(); view.elected {
		to = min(to, view.match)
	} else {
		v.snap.mu.Lock()
		size := v.snap.size
		v.snap.mu.Unlock()
		to = min(to, v.log.Behind(size))
	}
	to = max(to, min(index, v.log.Behind(r.Keep)))
	return min(to, v.pins.least())
}

// makeRoom lets go of what the newest snapshot covers, on a full disk: it was kept for voters
// that lag, who can have the snapshot instead, while this one could write nothing any more. So
// does a part of a snapshot that nobody sends at the moment: it can be sent again.
func (v *Voter) makeRoom() error {
	v.receiver.whileFree(v.log.DropIncoming)
	s, err := v.log.Snapshot()
	if err != nil {
		return err
	}
	index := s.GetMetadata().GetIndex()
	// Asked once: what raft is to know may be in the write that waits for this room.
	if heeded, _ := v.heeded(index); !heeded {
		return nil
	}
	return v.log.Compact(min(index, v.pins.least()))
}

// heeds waits until raft knows that index is applied, which it learns after the machine:
// before an election it looks for changes of the group in what it does not know to be
// applied, and a replica that does not find that in its log ends. False means that this one
// has ended meanwhile.
func (v *Voter) heeds(index uint64) bool {
	for {
		yes, ended := v.heeded(index)
		if yes || ended || !wait.Sleep(v.ctx, v.pace.Tick) {
			return yes
		}
	}
}

// heeded asks the loop once whether raft knows that index is applied.
func (v *Voter) heeded(index uint64) (yes, ended bool) {
	applied := make(chan uint64, 1)
	v.order(func() { applied <- v.loop.rep.Status().Applied })
	select {
	case at := <-applied:
		return at >= index, false
	case <-v.ctx.Done():
	case <-v.broken:
	}
	return false, true
}

// pins are the snapshots on their way to peers: the log behind them is kept, or a peer
// would need the next snapshot as soon as it has this one. It grows beyond Keep
// meanwhile; a transfer that does not get on ends by itself.
type pins struct {
	mu   sync.Mutex // guards what follows
	held map[uint64]uint64
}

func (p *pins) hold(peer, index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == nil {
		p.held = map[uint64]uint64{}
	}
	p.held[peer] = index
}

func (p *pins) release(peer uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.held, peer)
}

// least returns the index up to which nothing is pinned.
func (p *pins) least() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	least := ^uint64(0)
	for _, index := range p.held {
		least = min(least, index)
	}
	return least
}
