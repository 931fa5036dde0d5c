package voter

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Frames of a raft stream: a hello, then messages.
const (
	frameRaftHello byte = 1 // version, genesis hash, raft id of the sender
	frameRaft      byte = 2 // a raftpb.Message
)

const (
	maxControl = 1024 // messages waiting for a peer; what raft drops it sends again

	// The appends waiting for a peer, and their bytes. Both limits are above what Raft keeps in flight
	// (256 appends, and 32 MiB plus one append), because a drop makes it send all of that again.
	maxLog     = 512
	maxLogSize = 48 << 20
)

// peer is another voter: two senders, so that a heartbeat never waits behind an
// append, and a carrier of snapshots, for which neither waits.
type peer struct {
	id     uint64
	name   string
	cancel context.CancelFunc // ends its senders
	ctl    sender
	log    sender
	bulk   carrier
}

// sender brings messages of one class to one peer. Whatever queued while the last
// write ran goes with the next one.
type sender struct {
	voter *Voter
	to    *peer
	class transport.Class
	bell  wait.Signal

	mu    sync.Mutex // guards what follows
	queue []*raftpb.Message
	size  int // bytes of the entries in queue

	stream *transport.Stream // the run goroutine's
	detach func() bool       // the run goroutine's; detaches stream from the sender's context
	told   ack               // the run goroutine's
}

// ack is what a follower told the leader last.
type ack struct {
	term, index uint64
	at          time.Time
}

func (v *Voter) newPeer(id uint64, name string) *peer {
	p := &peer{id: id, name: name}
	p.ctl = sender{voter: v, to: p, class: transport.ClassRaftCtl, bell: wait.NewSignal()}
	p.log = sender{voter: v, to: p, class: transport.ClassRaftLog, bell: wait.NewSignal()}
	p.bulk = carrier{voter: v, to: p, bell: wait.NewSignal()}
	return p
}

// send queues messages for peers. It never blocks: a full queue drops.
func (v *Voter) send(messages ...*raftpb.Message) {
	for _, m := range messages {
		p := v.peer(m.GetTo())
		if p == nil || v.quiet.Load() {
			v.unsent(m)
			continue
		}
		switch m.GetType() {
		// Acknowledgements go with the appends and not with the heartbeats: there
		// thin leaves most of them out.
		case raftpb.MsgApp, raftpb.MsgAppResp:
			p.log.put(m)
		case raftpb.MsgSnap:
			p.bulk.put(m)
		default:
			p.ctl.put(m)
		}
	}
}

// unsent ends the transfer that raft waits for in vain.
func (v *Voter) unsent(m *raftpb.Message) {
	if id := m.GetTo(); m.GetType() == raftpb.MsgSnap {
		v.order(func() { v.loop.rep.ReportSnapshot(id, false) })
	}
}

// put queues a message or drops it. For a peer that is stopped a queue without a bound would grow
// until the log is in memory a second time; raft sends again what it needs. One message always
// fits, or a large append could never go.
//
// Raft sends an empty append at every response to a heartbeat. Each replaces the one before it, so
// that they do not fill the queue of a slow peer.
func (s *sender) put(m *raftpb.Message) {
	size, limit := 0, maxControl
	if s.class == transport.ClassRaftLog {
		limit = maxLog
		for _, e := range m.GetEntries() {
			size += len(e.GetData())
		}
	}
	s.mu.Lock()
	if last := len(s.queue) - 1; last >= 0 && replaces(m, s.queue[last]) {
		s.queue = s.queue[:last]
	}
	full := len(s.queue) >= limit || s.size+size > maxLogSize && len(s.queue) > 0
	if !full {
		s.queue = append(s.queue, m)
		s.size += size
	}
	s.mu.Unlock()
	if full {
		s.voter.undelivered(m)
		return
	}
	s.bell.Notify()
}

// replaces reports whether old is an empty append, and m an append at the same position.
func replaces(m, old *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgApp && old.GetType() == raftpb.MsgApp && len(old.GetEntries()) == 0 &&
		m.GetTerm() == old.GetTerm() && m.GetIndex() == old.GetIndex()
}

// withoutOutdated removes the appends of earlier terms. The peer would ignore them, and on a slow
// link the messages of the present term would wait for them.
func (s *sender) withoutOutdated(msgs []*raftpb.Message) []*raftpb.Message {
	term := s.voter.view.Load().term
	return slices.DeleteFunc(msgs, func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp && m.GetTerm() < term })
}

func (s *sender) take() []*raftpb.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	got := s.queue
	s.queue, s.size = nil, 0
	return got
}

// thin leaves out what the messages behind it say as well: acknowledgements are
// cumulative, and an append without entries only brings the commit index, which every
// later one carries. An acknowledgement that was sent a moment ago is not repeated;
// after a tick it is, because a leader that probes waits for one.
func (s *sender) thin(msgs []*raftpb.Message) []*raftpb.Message {
	if s.class != transport.ClassRaftLog {
		return msgs
	}
	var app, resp *raftpb.Message // the last of each
	for _, m := range msgs {
		switch {
		case m.GetType() == raftpb.MsgApp:
			app = m
		case isAck(m):
			resp = m
		}
	}
	return slices.DeleteFunc(msgs, func(m *raftpb.Message) bool {
		switch {
		case m.GetType() == raftpb.MsgApp:
			return m != app && len(m.GetEntries()) == 0 && m.GetTerm() == app.GetTerm()
		case isAck(m):
			return m != resp && m.GetTerm() == resp.GetTerm() && m.GetIndex() <= resp.GetIndex() || s.repeats(m)
		}
		return false
	})
}

func isAck(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgAppResp && !m.GetReject() }

// repeats reports whether the peer was told as much less than a tick ago, and
// notes what it is told now.
func (s *sender) repeats(m *raftpb.Message) bool {
	now := ack{term: m.GetTerm(), index: m.GetIndex(), at: time.Now()}
	if s.told.term == now.term && s.told.index >= now.index && now.at.Sub(s.told.at) < s.voter.pace.Tick {
		return true
	}
	s.told = now
	return false
}

// run is the goroutine of a sender. After an error the messages are dropped, because they would
// reach the peer out of date, and the next one opens a new stream.
//
// The exception is a control stream that the peer had already reset, as it does while its replica
// starts. That shows only when the next write fails at once. Those messages are still current, and
// raft does not repeat a MsgTimeoutNow or a vote, so they are sent again on a new stream.
func (s *sender) run(ctx context.Context) {
	defer s.drop()
	var buf []byte
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.bell:
		}
		for msgs := s.withoutOutdated(s.thin(s.take())); len(msgs) > 0; msgs = s.withoutOutdated(msgs) {
			reused, began := s.stream != nil, time.Now()
			sent, err := s.write(ctx, &buf, msgs)
			if err != nil {
				s.drop()
				if reused && s.class == transport.ClassRaftCtl && time.Since(began) < s.voter.pace.Tick {
					continue
				}
				s.voter.undelivered(msgs...)
				break
			}
			msgs = msgs[sent:]
		}
	}
}

// write sends the first messages, about 256 KiB of them, and says how many.
func (s *sender) write(ctx context.Context, buf *[]byte, msgs []*raftpb.Message) (int, error) {
	b := (*buf)[:0]
	if s.stream == nil {
		if err := s.open(ctx); err != nil {
			return 0, err
		}
		b = wire.AppendFrame(b, frameRaftHello, s.voter.hello())
	}
	n := 0
	for n < len(msgs) && len(b) < protocol.FrameTarget {
		at := len(b)
		b = wire.BeginFrame(b, frameRaft)
		var err error
		if b, err = (proto.MarshalOptions{}).MarshalAppend(b, msgs[n]); err != nil {
			return 0, err
		}
		wire.EndFrame(b, at)
		n++
	}
	// A rare large append must not cost its memory for ever.
	if *buf = b; cap(b) > 4<<20 {
		*buf = nil
	}
	return n, s.stream.WriteFrames(b)
}

// open opens the sender's stream. It gives up soon, because the waiting messages become outdated with
// every heartbeat. The stream is cancelled when ctx ends, so that Stop does not wait for a write that
// a silent or slow peer blocks.
func (s *sender) open(ctx context.Context) error {
	opening, cancel := context.WithTimeout(ctx, lag.Stretch(s.voter.cfg.Transport, 2*time.Second))
	defer cancel()
	st, err := s.voter.cfg.Transport.Open(opening, s.to.name, s.class)
	if err != nil {
		return err
	}

	s.stream, s.detach = st, context.AfterFunc(ctx, st.Cancel)
	return nil
}

// drop also forgets what the peer was told: the last of it may not have arrived.
func (s *sender) drop() {
	if s.stream != nil {
		s.detach()
		s.stream.Cancel()
		s.stream, s.told = nil, ack{}
	}
}

func (v *Voter) hello() []byte {
	b := append([]byte{protocol.Version}, v.hash[:]...)
	return binary.AppendUvarint(b, v.id)
}

// serveRaft is the handler of raft streams. A raft id is bound to the name of its first
// seat or, before that is known here, of the certificate that came with it: nobody else
// speaks for it.
func (srv *Server) serveRaft(ctx context.Context, from transport.Peer, st *transport.Stream) {
	defer st.Cancel()
	v := srv.host.Replica()
	if v == nil {
		return
	}
	defer context.AfterFunc(v.ctx, st.Cancel)()
	defer access.OnChange(v.cfg.Access, func() {
		if !v.mayVote(ctx) {
			st.Cancel()
		}
	})()
	typ, payload, err := st.ReadFrame()
	p := protocol.Parser{Rest: payload}
	if err != nil || typ != frameRaftHello || !p.Hello(v.hash) {
		return
	}
	id := p.Uvarint()
	if p.Bad || !v.admits(id, from) {
		return
	}
	for {
		typ, payload, err := st.ReadFrame()
		if err != nil || typ != frameRaft {
			return
		}
		m := new(raftpb.Message)
		if err := proto.Unmarshal(payload, m); err != nil {
			return
		}
		if m.GetTo() != v.id {
			return // it is for this node's replica of before, which has lost its disk or its seat
		}
		if m.GetFrom() != id || !remoteType(m.GetType()) {
			srv.cfg.Logger.Warn("consensus: a raft stream is ended: a message is not its sender's", "peer", from.Name, "type", m.GetType())
			return
		}
		if v.ofGroup(m.GetTerm()) {
			v.inbox.Put(m) // beyond the bound it is lost, and raft sends it again
		}
	}
}

// remoteType reports whether a message of this type may come on a raft stream. Some are missing. A
// snapshot comes on a stream of its own, and raft hears of it when all of it is here (protocol 17);
// proposals are not forwarded, because the leader stamps them; and only a leader hands its office on.
func remoteType(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}

// undelivered tells raft that messages to a peer were lost: it then sends one append
// at a time until the peer answers.
func (v *Voter) undelivered(messages ...*raftpb.Message) {
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp {
			id := m.GetTo()
			v.order(func() { v.loop.rep.Unreachable(id) })
			return // all of them were for the same peer
		}
	}
}
