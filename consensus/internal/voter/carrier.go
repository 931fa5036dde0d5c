package voter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

const (
	// maxCarried snapshots are sent by one voter at once: each takes disk, processor
	// and network from the log.
	maxCarried = 2
	carryChunk = 64 << 10 // of the body: what others on a slow link wait for at least
	// carryWindow is what may be sent and not yet safe at the receiver, whose disk so sets the
	// speed. It syncs every 4 MiB.
	carryWindow  = 12 << 20
	carryRetries = 5 // of a transfer that was cut, each from where it was
	carryPause   = 200 * time.Millisecond
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errRefusedSnapshot is the receiver's word that it takes no snapshot now.
var errRefusedSnapshot = errors.New("consensus: the peer does not take the snapshot now")

// carrier brings snapshots to one peer, one at a time: raft asks for one by a MsgSnap,
// sends that peer nothing more, and is told how it ended.
type carrier struct {
	voter *Voter
	to    *peer
	bell  wait.Signal

	mu    sync.Mutex // guards what follows
	order *raftpb.Message
}

// put replaces an order that was not begun. Raft asks once and then waits for the report, so the
// older one is of an office that is over, or was settled by the log.
func (c *carrier) put(m *raftpb.Message) {
	c.mu.Lock()
	c.order = m
	c.mu.Unlock()
	c.bell.Notify()
}

func (c *carrier) take() *raftpb.Message {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.order
	c.order = nil
	return m
}

// run is the goroutine of a carrier. Every order ends in a report, also where nothing was sent,
// because raft gives that peer no entry before it has one.
func (c *carrier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.bell:
		}
		m := c.take()
		if m == nil { // taken by an earlier ring
			continue
		}
		err := c.carry(ctx, m)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.voter.cfg.Logger.Warn("consensus: a snapshot did not reach a voter that needs it: it is offered again", "peer", c.to.name, "err", err)
		} else {
			c.voter.dropBody()
		}
		c.voter.order(func() { c.voter.loop.rep.ReportSnapshot(c.to.id, err == nil) })
	}
}

// carry opens the newest snapshot and brings it over, cut or not. It is open until the
// end, so that a newer one may take its place on the disk meanwhile, and the log behind
// it is kept, or the peer would need the next snapshot as soon as it has this one.
func (c *carrier) carry(ctx context.Context, m *raftpb.Message) error {
	v := c.voter
	select {
	// A place among those that send at once: reading, hashing and sending a state takes disk and
	// processor from the log, and three of them would take the leader's office.
	case v.carrying <- struct{}{}:
		defer func() { <-v.carrying }()
	case <-ctx.Done():
		return ctx.Err()
	}
	meta, body, err := c.newest(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	v.pins.hold(c.to.id, meta.GetIndex())
	defer v.pins.release(c.to.id)
	// The receiver relies on the snapshot having been committed by the term of the message, and this
	// one may be newer than raft's request.
	if !v.inTerm(ctx, m.GetTerm()) {
		return protocol.ErrMoved
	}
	offer, err := body.Offer() // reads all of it: damage is found before it is sent
	if err != nil {
		return err
	}
	m = proto.Clone(m).(*raftpb.Message)
	// Newer than asked for, perhaps: raft takes any from which the log goes on.
	m.Snapshot = &raftpb.Snapshot{Metadata: meta}
	t := &transfer{voter: v, to: c.to, order: m, offer: offer, body: body}
	for try, at := 0, int64(0); ; try++ {
		if err = t.try(ctx); err == nil || ctx.Err() != nil || try >= carryRetries || !t.wanted() {
			return err
		}
		// Tries are counted from the last progress: a transfer that is cut every minute still ends.
		if t.safe > at { // it gets on, if slowly
			try, at = 0, t.safe
		}
		if !wait.Sleep(ctx, carryPause<<min(try, 4)) {
			return ctx.Err()
		}
		if t.needless() {
			return nil
		}
		if !t.wanted() {
			return protocol.ErrMoved
		}
	}
}

// inTerm reports whether the replica is still in a term. It asks the loop, because the published view
// can lag behind what has been applied.
func (v *Voter) inTerm(ctx context.Context, term uint64) bool {
	same := make(chan bool, 1)
	v.order(func() { same <- v.loop.rep.Term() == term })
	select {
	case yes := <-same:
		return yes
	case <-ctx.Done():
	case <-v.broken:
	}
	return false
}

// newest opens the newest snapshot that has a body and the seat of the peer, and has one made if
// there is none yet. Raft has no use for a snapshot of a group that its own replica is
// not in: a newcomer would be sent the same one until the next is due, which on an idle
// cluster is never.
func (c *carrier) newest(ctx context.Context) (*raftpb.SnapshotMetadata, *wal.SnapshotReader, error) {
	v := c.voter
	v.snap.awaited.Add(1)
	defer v.snap.awaited.Add(-1)
	for try := 0; ; try++ {
		meta, body, err := v.log.OpenSnapshot()
		if err != nil || isMember(meta.GetConfState(), c.to.id) && !lacksBody(meta, body) {
			return meta, body, err
		}
		_ = body.Close()
		if try > carryRetries {
			return nil, nil, fmt.Errorf("consensus: the snapshot at %d lacks its state or the seat of %x, and a newer one is not done", meta.GetIndex(), c.to.id)
		}
		v.snap.askUnlessRunning(v)
		if !wait.Sleep(ctx, carryPause<<min(try, 4)) {
			return nil, nil, ctx.Err()
		}
	}
}

// transfer is one snapshot on its way to one peer, over one stream after the other.
type transfer struct {
	voter *Voter
	to    *peer
	order *raftpb.Message
	offer *wal.Offer
	body  *wal.SnapshotReader
	buf   []byte

	mu   sync.Mutex // guards what follows
	safe int64      // bytes that the receiver has on its disk
}

// wanted reports whether this voter still leads in the term in which raft asked. After that,
// catching the peer up is the next leader's job.
func (t *transfer) wanted() bool {
	view := t.voter.view.Load()
	return view.elected && view.term == t.order.GetTerm()
}

// needless reports whether the log reaches the peer again, as it does once the peer has installed an
// earlier leader's snapshot.
func (t *transfer) needless() bool {
	first, err := t.voter.log.FirstIndex()
	return err == nil && t.voter.view.Load().group[t.to.id].match+1 >= first
}

// try offers the snapshot on a stream of its own and brings what is missing.
func (t *transfer) try(ctx context.Context) error {
	opening, opened := context.WithTimeout(ctx, lag.Stretch(t.voter.cfg.Transport, 2*time.Second))
	st, err := t.voter.cfg.Transport.Open(opening, t.to.name, transport.ClassBulk)
	opened()
	if err != nil {
		return err
	}
	defer st.Cancel()
	defer context.AfterFunc(ctx, st.Cancel)()
	if over, err := t.greet(st); over || err != nil {
		return err
	}
	// One goroutine reads what the receiver says while this one writes. It ends with the stream,
	// and is waited for: the next try must not find it at work on the same transfer.
	var wg sync.WaitGroup
	defer wg.Wait()
	defer st.Cancel() // ends the reading
	got, done := wait.NewSignal(), make(chan error, 1)
	wg.Go(func() { done <- t.hear(st, got) })
	if err := t.send(ctx, st, got, done); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// greet sends the offer and hears where to begin. It is over at once if the peer has applied as
// much: it installed the snapshot and was cut off, or died, before it could say so. To take that
// for a refusal would be to offer it the same one for ever.
func (t *transfer) greet(st *transport.Stream) (over bool, err error) {
	order, err := proto.Marshal(t.order)
	if err != nil {
		return false, err
	}
	b := wire.BeginFrame(nil, protocol.FrameOffer)
	b = append(b, t.voter.hello()...)
	b = binary.AppendUvarint(b, uint64(len(order)))
	b = append(b, order...)
	b = binary.AppendUvarint(b, uint64(t.offer.Bytes))
	b = append(b, t.offer.Sum[:]...)
	wire.EndFrame(b, 0)
	_ = st.SetDeadline(time.Now().Add(protocol.BulkTimeout))
	if err := st.WriteFrames(b); err != nil {
		return false, err
	}
	typ, payload, err := st.ReadFrame()
	if err != nil {
		return false, err
	}
	p := protocol.Parser{Rest: payload}
	at := int64(p.Uvarint())
	switch {
	case typ == protocol.FrameDone && at == 1:
		return true, nil
	// The number is the peer's word.
	case typ != protocol.FrameHave || p.Bad || at < 0 || at > t.offer.Bytes:
		return false, errRefusedSnapshot
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.safe = at
	return false, nil
}

// hear takes the receiver's words until its last one.
func (t *transfer) hear(st *transport.Stream, got wait.Signal) error {
	defer got.Notify()
	for {
		_ = st.SetReadDeadline(time.Now().Add(protocol.BulkTimeout))
		typ, payload, err := st.ReadFrame()
		if err != nil {
			return err
		}
		p := protocol.Parser{Rest: payload}
		n := p.Uvarint()
		switch {
		// More than there is would keep the window open for ever.
		case p.Bad || n > uint64(t.offer.Bytes) && typ == protocol.FrameHave:
			return protocol.ErrMalformed
		case typ == protocol.FrameHave:
			t.mu.Lock()
			t.safe = int64(n)
			t.mu.Unlock()
			got.Notify()
		case typ == protocol.FrameDone && n == 1:
			return nil
		default:
			return errRefusedSnapshot
		}
	}
}

// send brings the body from where the receiver has it. Two things hold it back: the disk of the
// receiver, by the window, and everybody else's traffic on the way, by the pacer.
func (t *transfer) send(ctx context.Context, st *transport.Stream, got wait.Signal, done chan error) error {
	at := t.arrived()
	if err := t.body.SeekTo(at); err != nil {
		return err
	}
	pace := newPacer(time.Now())
	for at < t.offer.Bytes {
		if err := t.window(ctx, at, got, done); err != nil {
			return err
		}
		// Looked at for every chunk: a deposed leader stops within one of them.
		if !t.wanted() {
			return protocol.ErrMoved
		}
		frame, n, err := t.chunk(at)
		if err != nil {
			return err
		}
		if err := pace.wait(ctx, st, n); err != nil {
			return err
		}
		_ = st.SetWriteDeadline(time.Now().Add(protocol.BulkTimeout))
		if err := st.WriteFrames(frame); err != nil {
			return err
		}
		at += int64(n)
	}
	_ = st.SetWriteDeadline(time.Now().Add(protocol.BulkTimeout))
	return st.WriteFrames(wire.AppendFrame(nil, protocol.FrameEnd, nil))
}

// arrived is what the receiver has on its disk, which is also where the next stream begins.
func (t *transfer) arrived() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.safe
}

// window waits until little enough is on its way.
func (t *transfer) window(ctx context.Context, at int64, got wait.Signal, done chan error) error {
	for at-t.arrived() > carryWindow {
		select {
		case <-got:
		case err := <-done:
			// Put back for try, which ends with what the receiver said last.
			done <- err
			return fmt.Errorf("the transfer ended early: %w", err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// chunk reads the next part of the body into a frame. It has its place and a checksum of its own,
// because the receiver writes it to its disk long before it can verify the whole.
func (t *transfer) chunk(at int64) (frame []byte, n int, err error) {
	b := wire.BeginFrame(t.buf[:0], protocol.FrameChunk)
	b = binary.AppendUvarint(b, uint64(at))
	sum := len(b)
	n = int(min(carryChunk, t.offer.Bytes-at))
	b = append(b, make([]byte, 4+n)...)
	data := b[sum+4:]
	if _, err := io.ReadFull(t.body, data); err != nil {
		return nil, 0, err
	}
	binary.BigEndian.PutUint32(b[sum:], crc32.Checksum(data, castagnoli))
	wire.EndFrame(b, 0)
	t.buf = b
	return b, n, nil
}
