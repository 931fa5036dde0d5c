package sim

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
)

// How a node that the logs of the others do not reach catches up (protocol 17), by messages that
// get lost, doubled and late, between nodes that crash in the middle:
//
//	offered   the receiver hears what there is. Said again while nothing gets on
//	has       the sender hears how much of it is there
//	chunk     the receiver gets the next part
//	done      the sender hears that all is there, or that nobody needs it
const (
	snapshotChunk = 64 // small, so that there are many moments to crash in
	carryAgain    = 40 * millisecond
	carryTries    = 15 // without getting on

	// In a run of short logs, so many entries make a snapshot, and the log before it goes
	// whoever lacks it.
	shortLog      = 10
	shortSegments = 1 << 10
)

// carry is a snapshot on its way to one peer.
type carry struct {
	number uint64 // of the transfer in this run: what is left of earlier ones is told by it
	order  *raftpb.Message
	offer  *wal.Offer
	body   []byte
	have   int64 // what the receiver said last; -1 before it said a word
	tries  int   // offers since the transfer got on last
}

// arrival is a snapshot on its way to this node.
type arrival struct {
	number   uint64
	from     int
	order    *raftpb.Message
	in       *wal.Incoming
	deciding bool // raft was given it in this turn
	taken    bool // and carries it: until it is installed no other may take its place
}

// bring begins to send the newest snapshot to the peer that raft asks it for.
func (n *node) bring(m *raftpb.Message) {
	if !n.includes(m.GetTo()) && !n.hung && !n.w.cfg.mutant.is(staleSnapshot) {
		n.save()
	}
	if !n.up() {
		return
	}
	if !n.includes(m.GetTo()) && !n.w.cfg.mutant.is(staleSnapshot) { // the disk is full, perhaps
		n.reported(m.GetTo(), false)
		return
	}
	meta, r, err := n.log.OpenSnapshot()
	if err != nil {
		n.reported(m.GetTo(), false)
		return
	}
	offer, err := r.Offer()
	var body []byte
	if err == nil {
		body, err = r.ReadAll()
	}
	if err = errors.Join(err, r.Close()); err != nil {
		n.reported(m.GetTo(), false)
		return
	}
	n.w.carried++
	m = proto.Clone(m).(*raftpb.Message)
	m.Snapshot = &raftpb.Snapshot{Metadata: meta}
	c := &carry{number: n.w.carried, order: m, offer: offer, body: body, have: -1}
	n.carries[m.GetTo()] = c
	n.w.note("offer", n.at, m.GetTo(), meta.GetIndex())
	n.offer(c)
}

// includes reports whether a member has its seat in the newest snapshot. Raft has no use
// for a snapshot of a group that its own replica is not in, and a newcomer would be sent
// it again and again.
func (n *node) includes(id uint64) bool {
	_, conf, err := n.log.InitialState()
	return err == nil && slices.Contains(slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing()), id)
}

// reported follows every MsgSnap, whatever became of it: raft sends that peer nothing more before.
func (n *node) reported(to uint64, ok bool) {
	n.rep.ReportSnapshot(to, ok)
	n.wake()
}

// offer says what there is, and says it again while nothing gets on. Silence may be a loss or a
// node that is down: after fifteen offers raft is told, and asks again when the node answers.
func (n *node) offer(c *carry) {
	id := c.order.GetTo()
	to := n.w.place(id)
	if n.carries[id] != c {
		return
	}
	if c.tries++; c.tries > carryTries {
		delete(n.carries, id)
		n.reported(id, false)
		return
	}
	n.w.net.send(n.at, to.at, ofSnapshot, func() {
		if to.id == id { // and has not lost its disk meanwhile
			to.offered(n, c)
		}
	})
	n.later(carryAgain, func() { n.offer(c) })
}

// has hears how much the receiver has, and sends the next chunk.
func (n *node) has(c *carry, from *node, have int64) {
	// A word that comes twice asks for nothing new. After a new offer it does,
	// since the chunk may be lost.
	if !n.up() || n.frozen || n.carries[from.id] != c || have <= c.have && c.tries == 0 {
		return
	}
	if have > c.have {
		c.tries = 0
	}
	c.have = have
	at := have
	chunk := c.body[at:min(at+snapshotChunk, int64(len(c.body)))]
	n.w.net.send(n.at, from.at, ofSnapshot, func() { from.chunk(n, c, at, chunk) })
}

// done hears that the receiver has it, or has no use for it.
func (n *node) done(c *carry, from *node) {
	if n.up() && !n.frozen && n.carries[from.id] == c {
		delete(n.carries, from.id)
		n.reported(from.id, true)
	}
}

// hears reports whether a word about a snapshot reaches a node.
func (n *node) hears() bool {
	return n.up() && !n.frozen && !n.hung && !n.quiet && !n.poisoned && !n.arrival.deciding && !n.arrival.taken
}

// offered is the arrival of an offer. Who has applied as much by now needs no transfer, and says
// so: otherwise raft would have it offered for ever.
func (n *node) offered(from *node, c *carry) {
	// A lower number is of an earlier transfer, and comes late.
	if !n.hears() || c.number < n.arrival.number {
		return
	}
	if n.machine.Applied() >= c.offer.Meta.GetIndex() {
		n.w.net.send(n.at, from.at, ofSnapshot, func() { from.done(c, n) })
		return
	}
	in, err := n.log.Receive(c.offer)
	if n.spoiled(err) {
		return
	}
	if in.Offset() > 0 && c.tries > 1 { // offered again after a loss or a cut
		n.w.stats.Resumed++
	}
	n.arrival = arrival{number: c.number, from: from.at, order: c.order, in: in}
	n.progress(from, c, in.Offset())
}

func (n *node) progress(to *node, c *carry, have int64) {
	n.w.net.send(n.at, to.at, ofSnapshot, func() { to.has(c, n, have) })
}

// chunk is the arrival of a chunk.
func (n *node) chunk(from *node, c *carry, at int64, data []byte) {
	if !n.hears() || n.arrival.in == nil || n.arrival.number != c.number {
		return
	}
	a := &n.arrival
	// Chunks come twice, late and in any order: only the next one is written.
	if at == a.in.Offset() && len(data) > 0 {
		if n.spoiled(a.in.Write(data)) {
			return
		}
	}
	if a.in.Offset() < c.offer.Bytes {
		n.progress(from, c, a.in.Offset())
		return
	}
	if n.spoiled(a.in.Finish()) || n.w.cfg.mutant.install(n) {
		return
	}
	n.w.note("received", n.at, c.offer.Meta.GetIndex(), 0)
	a.deciding = true
	n.wake()
}

// spoiled ends a receipt after an error of the disk.
func (n *node) spoiled(err error) bool {
	if err == nil {
		return false
	}
	n.arrival = arrival{number: n.arrival.number}
	if errors.Is(err, vfs.ErrPowerLost) {
		n.broke(err)
	}
	return true
}

// present gives a received snapshot to raft, once, and learns from the writes of the
// same turn whether raft takes it.
func (n *node) present() {
	if n.arrival.deciding && n.arrival.order != nil {
		_ = n.rep.Step(n.arrival.order)
	}
}

// decided notes a write that carries the snapshot.
func (n *node) decided(writes []*raftpb.Message) {
	a := &n.arrival
	for _, m := range writes {
		if a.deciding && m.GetSnapshot() != nil {
			a.deciding, a.taken = false, true
		}
	}
}

// undecided is the end of the turn: what raft did not take it has no use for.
func (n *node) undecided() {
	if a := &n.arrival; a.deciding {
		n.w.stats.Unwanted++
		a.in.Drop()
		n.arrival = arrival{number: a.number}
	}
}

// installed notes that the log begins with the snapshot now.
func (n *node) installed(writes []*raftpb.Message) {
	for _, m := range writes {
		if s := m.GetSnapshot(); s != nil {
			n.w.note("install", n.at, s.GetMetadata().GetIndex(), 0)
			n.w.stats.Installed++
			if n.applying || len(n.applies) > 0 {
				n.w.stats.Overtook++
			}
			n.snapshot = s.GetMetadata().GetIndex()
			n.arrival = arrival{number: n.arrival.number}
		}
	}
}

// swap puts the state of the installed snapshot in the place of the machine. Whoever waits for an
// entry in the jump learns that nobody knows: this node never sees it applied.
func (n *node) swap(m *raftpb.Message) {
	meta, fresh, err := n.restored(n.log)
	var resp []*raftpb.Message
	if err == nil {
		resp, err = n.rep.Swap(m, meta, fresh)
	}
	if errors.Is(err, vfs.ErrPowerLost) {
		n.broke(err)
		return
	}
	if err != nil {
		n.dead(err)
		return
	}
	n.w.note("swap", n.at, n.machine.Applied(), n.machine.Hash())
	n.w.check.jumped(n)
	n.abandon()
	n.deliver(resp)
}

// jumped judges a state that came as a whole (R1).
func (c *checker) jumped(n *node) {
	at := n.machine.Applied()
	if at > c.applied {
		c.w.fail("W1: node %d has the state at %d, and nobody has applied more than %d", n.id, at, c.applied)
		return
	}
	c.applies(n, nil)
}

// restored returns a machine in the state of the newest snapshot of a log.
func (n *node) restored(log *wal.Log) (*raftpb.SnapshotMetadata, *machine.Machine, error) {
	meta, r, err := log.OpenSnapshot()
	if err != nil {
		return nil, nil, err
	}
	state, err := r.ReadAll()
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, nil, err
	}
	m := n.w.founded()
	if len(state) > 0 {
		err = m.Restore(state)
	}
	return meta, m, err
}

// saveSome writes a snapshot when enough was applied since the last one, in a run of
// short logs.
func (n *node) saveSome() {
	if n.w.short && n.machine.Applied() >= n.snapshot+shortLog && !n.hung {
		n.save()
	}
}

// The mutants of protocol 17.

// install installs and swaps a snapshot that raft was not asked about.
func (m mutant) install(n *node) bool {
	if m != installAtReceipt {
		return false
	}
	a := n.arrival
	n.arrival = arrival{number: a.number}
	meta := a.order.GetSnapshot().GetMetadata()
	if n.spoiled(n.log.Install(meta, nil)) {
		return true
	}
	_, fresh, err := n.restored(n.log)
	if err != nil || fresh.Applied() <= n.machine.Applied() {
		return true
	}
	n.machine.Become(fresh)
	n.w.check.jumped(n)
	_ = n.rep.Step(a.order)
	n.wake()
	return true
}

// rush takes the swap out of the queue, and returns what is left to queue.
func (m mutant) rush(n *node, order *raftpb.Message) (left *raftpb.Message) {
	switch m {
	case answerBeforeSwap: // what comes behind the snapshot is applied to what was before it
		for _, resp := range order.GetResponses() {
			resp.Context = make([]byte, 24)
			n.acks = append(n.acks, resp)
		}
		n.wake()
		n.later(n.w.upTo(50*millisecond), func() { n.swap(&raftpb.Message{Snapshot: order.GetSnapshot()}) })
		return nil
	case swapByAppender: // what was queued before it is applied to what it brought
		if _, fresh, err := n.restored(n.log); err == nil && fresh.Applied() > n.machine.Applied() {
			n.machine.Become(fresh)
		}
	}
	return order
}

// again carries out entries that the machine has applied already. Without that, the
// swap by the append thread does no harm.
func (m mutant) again(n *node, entries []*raftpb.Entry) {
	if m != swapByAppender {
		return
	}
	for _, e := range entries {
		if at := n.machine.Applied(); e.GetIndex() <= at && len(e.GetData()) > 0 && n.w.err == nil {
			if _, err := n.machine.Apply(at+1, n.machine.Term(), e.GetData()); err != nil {
				n.dead(err)
			}
		}
	}
}
