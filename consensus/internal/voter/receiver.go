package voter

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// receiver lets one snapshot stream after the other write to the log: it has room for
// one snapshot that comes in. A new stream ends the one before it, which is the same
// leader's after a cut, or a deposed one's.
type receiver struct {
	place chan struct{} // held while a stream is served, and until its snapshot is installed
	// settled is when the leader can be expected to know of the last installation. place guards it.
	settled time.Time

	mu  sync.Mutex // guards what follows
	end func()     // ends the stream that holds place
}

// enter waits for the place until ctx ends or over is closed. leave gives it back.
func (r *receiver) enter(ctx context.Context, over <-chan struct{}, end func()) bool {
	r.mu.Lock()
	// The stream before is one that was cut, or a deposed leader's. To wait for its
	// timeout would cost ten seconds.
	if r.end != nil {
		r.end()
	}
	r.mu.Unlock()
	select {
	case r.place <- struct{}{}:
	case <-ctx.Done():
		return false
	case <-over:
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end = end
	return true
}

func (r *receiver) leave() {
	r.mu.Lock()
	r.end = nil
	r.mu.Unlock()
	<-r.place
}

// whileFree runs fn if no stream is served, and lets none begin meanwhile.
func (r *receiver) whileFree(fn func()) {
	select {
	case r.place <- struct{}{}:
		fn()
		<-r.place
	default:
	}
}

// landing is a received snapshot while raft decides about it.
type landing struct {
	index uint64
	taken chan bool // one deep
}

// serveBulk is the handler of snapshot streams, and of copies of the state. As with raft streams,
// nobody else speaks for a raft id.
func (srv *Server) serveBulk(ctx context.Context, from transport.Peer, st *transport.Stream) {
	defer st.Cancel()
	v := srv.host.Replica()
	if v == nil {
		return
	}
	defer context.AfterFunc(v.ctx, st.Cancel)()
	_ = st.SetDeadline(time.Now().Add(protocol.BulkTimeout))
	typ, payload, err := st.ReadFrame()
	p := protocol.Parser{Rest: payload}
	if err != nil || typ != protocol.FrameOffer && typ != protocol.FrameCopy || !p.Hello(v.hash) || !v.guardOf(ctx).bulk(st, typ) {
		return
	}
	if typ == protocol.FrameCopy {
		if err := v.give(ctx, st, from.Name, len(p.Rest) > 0 && p.Rest[0] == protocol.CopyStale); err != nil {
			srv.cfg.Logger.Debug("consensus: a copy of the state was not sent", "peer", from.Name, "err", err)
		}
		return
	}
	id := p.Uvarint()
	m, offer, err := readOffer(&p)
	if err != nil || !v.admits(id, from) || m.GetFrom() != id || m.GetTo() != v.id || !v.ofGroup(m.GetTerm()) {
		return
	}
	offered := time.Now()
	if !v.receiver.enter(ctx, v.ctx.Done(), st.Cancel) {
		return
	}
	defer v.receiver.leave()
	done := uint64(0)
	switch err := v.receive(st, m, offer, offered); {
	case err == nil:
		done = 1
	case ctx.Err() == nil && v.ctx.Err() == nil:
		if vfs.IsFull(err) {
			srv.host.StorageWaits("the leader's snapshot", err)
		}
		srv.cfg.Logger.Warn("consensus: a snapshot was not received", "peer", from.Name, "index", offer.Meta.GetIndex(), "err", err)
	}
	part(st, wire.AppendFrame(nil, protocol.FrameDone, binary.AppendUvarint(nil, done)))
}

// readOffer reads what follows the hello of an offer.
func readOffer(p *protocol.Parser) (*raftpb.Message, *wal.Offer, error) {
	m := new(raftpb.Message)
	if err := proto.Unmarshal(p.Body(), m); err != nil {
		return nil, nil, err
	}
	o := &wal.Offer{Meta: m.GetSnapshot().GetMetadata(), Bytes: int64(p.Uvarint())}
	copy(o.Sum[:], p.Fixed(len(o.Sum)))
	if p.Bad || m.GetType() != raftpb.MsgSnap || len(m.GetSnapshot().GetData()) > 0 || o.Meta.GetIndex() == 0 || o.Bytes < 0 || o.Bytes > protocol.MaxSnapshot {
		return nil, nil, protocol.ErrMalformed
	}
	return m, o, nil
}

// receive takes a snapshot in and returns when it is installed, or when raft has no use
// for it because the log has caught up meanwhile.
//
// An offer made before the sender could know of the last installation is answered as done. The leader
// then probes the log, and offers again only if its own log does not continue that snapshot.
func (v *Voter) receive(st *transport.Stream, m *raftpb.Message, offer *wal.Offer, offered time.Time) error {
	if v.applied.Load() >= offer.Meta.GetIndex() || offered.Before(v.receiver.settled) {
		return nil
	}
	if m.GetTerm() < v.view.Load().term {
		return protocol.ErrMoved // of a deposed leader
	}
	in, err := v.log.Receive(offer)
	if err != nil {
		return err
	}
	if err := takeBody(st, in, offer); err != nil {
		return err
	}
	defer holdOn(v.ctx, st, offer.Bytes)()
	if err := in.Finish(); err != nil {
		return err
	}
	return v.land(m, in)
}

// takeBody reads chunks until the end, and says what is safe. Its first word is where to begin,
// since a part may be here from a stream that was cut. Safe is what is on the disk, not what has
// come: the sender goes on by it, so that the disk and not our memory takes what it sends.
func takeBody(st *transport.Stream, in *wal.Incoming, offer *wal.Offer) error {
	told := in.Offset()
	if err := have(st, told); err != nil {
		return err
	}
	for {
		_ = st.SetReadDeadline(time.Now().Add(protocol.BulkTimeout))
		typ, payload, err := st.ReadFrame()
		if err != nil {
			return err
		}
		if typ == protocol.FrameEnd {
			return nil
		}
		p := protocol.Parser{Rest: payload}
		at, sum := p.Uvarint(), p.Fixed(4)
		switch {
		case p.Bad || typ != protocol.FrameChunk || at != uint64(in.Offset()):
			return protocol.ErrMalformed
		case crc32.Checksum(p.Rest, castagnoli) != binary.BigEndian.Uint32(sum):
			return errors.New("a chunk fails its checksum")
		}
		if err := in.Write(p.Rest); err != nil {
			return err
		}
		if safe := in.Safe(); safe > told {
			told = safe
			if err := have(st, told); err != nil {
				return err
			}
		}
	}
}

// have tells the sender how many bytes are safe here.
func have(st *transport.Stream, safe int64) error {
	_ = st.SetWriteDeadline(time.Now().Add(protocol.BulkTimeout))
	return st.WriteFrames(wire.AppendFrame(nil, protocol.FrameHave, binary.AppendUvarint(nil, uint64(safe))))
}

// holdOn says again and again that all has come, until over is called. To read a large state back
// takes longer than a silent peer is waited for, and a sender that gives up lets the log go that
// has to follow.
func holdOn(ctx context.Context, st *transport.Stream, all int64) (over func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait.Sleep(ctx, protocol.BulkTimeout/4) && have(st, all) == nil {
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// land gives the snapshot to raft. Receipt installs nothing (protocol 17): only if raft
// takes it, the next write installs it, and until then no other may take its place.
func (v *Voter) land(m *raftpb.Message, in *wal.Incoming) error {
	l := &landing{index: m.GetSnapshot().GetMetadata().GetIndex(), taken: make(chan bool, 1)}
	v.order(func() {
		v.loop.landing = l
		v.step(m)
	})
	select {
	case taken := <-l.taken:
		if !taken {
			in.Drop()
			return nil
		}
	case <-v.ctx.Done():
		return v.ctx.Err()
	case <-v.broken:
		return protocol.ErrStopped
	}
	for v.installed.Load() < l.index {
		select {
		case <-v.installedBell:
		case <-v.ctx.Done():
			return v.ctx.Err()
		case <-v.broken:
			return protocol.ErrStopped
		}
	}
	v.receiver.settled = time.Now().Add(v.pace.ElectionTimeout())
	return nil
}

// landed tells whoever waits whether raft took the snapshot that this turn of the loop
// stepped. No write of this turn carries it if it did not.
func (v *Voter) landed(writes []*raftpb.Message, over bool) {
	l := v.loop.landing
	if l == nil {
		return
	}
	for _, m := range writes {
		if m.GetSnapshot().GetMetadata().GetIndex() == l.index {
			l.taken <- true
			v.loop.landing = nil
			return
		}
	}
	if over {
		l.taken <- false
		v.loop.landing = nil
	}
}

// noteInstalled tells the receiver that the log begins with its snapshot now.
func (v *Voter) noteInstalled(msgs []*raftpb.Message) {
	for _, m := range msgs {
		if index := m.GetSnapshot().GetMetadata().GetIndex(); index > v.installed.Load() {
			v.installed.Store(index)
			v.installedBell.Notify()
		}
	}
}

// swap puts the state of the installed snapshot in the place of the machine. It is an
// item of the apply queue: what was queued before it is applied before it.
func (v *Voter) swap(m *raftpb.Message) error {
	// Beside the readers, who go on with the old machine: a large state takes a while to restore.
	from, err := v.restored()
	if err != nil {
		return err
	}
	responses, applied, err := v.exchange(m, from)
	if err != nil {
		return err
	}
	// Whatever waits for an entry in the jump never sees it applied.
	v.waiting.fail()
	v.applied.Store(applied)
	v.appliedBell.Notify()
	v.deliver(responses)
	v.snap.jumped(v)
	v.cfg.Logger.Info("consensus: this voter caught up by a snapshot", "index", applied)
	return nil
}

// exchange puts the machine of a snapshot in the place of this one.
func (v *Voter) exchange(m *raftpb.Message, from *restored) (responses []*raftpb.Message, applied uint64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	responses, err = v.loop.rep.Swap(m, from.meta, from.machine)
	v.readSeats(true)
	v.publishState()
	v.hub.move()
	return responses, v.machine.Applied(), err
}
