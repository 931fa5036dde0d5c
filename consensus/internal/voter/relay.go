package voter

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// A node that reaches some voter and not the leader goes on working: a voter in touch
// with the leader passes the frames of its command stream on, both ways, as they are.
// So nothing of what a command means depends on the way it took: it is applied once by
// its sequence (L4), in the order of one stream, and leases count from the send of
// their owner (S1). A relay makes one hop: a voter that does not lead refuses the
// stream that it opens. The leader checks the caller's permissions; see callerGuard.

// maxRelays command streams are passed on by one voter at a time. The next is refused.
const maxRelays = 64

// relay passes a caller's stream on to the leader until either ends, or until this
// voter is out of touch with that leader. It reports false if it did not begin.
func (srv *Server) relay(ctx context.Context, v *Voter, st *transport.Stream, hello []byte) bool {
	defer srv.relays.Add(-1)
	// Counted first and taken back by the defer, so that two that come at once cannot both be
	// the last one let in.
	if srv.relays.Add(1) > maxRelays || v == nil {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	defer context.AfterFunc(v.ctx, cancel)()
	lead := v.view.Load().leader
	name := v.peers.name(lead)
	// A voter that is out of touch itself would be a detour to nowhere.
	if name == "" || lead == v.id || v.deaf.Load() {
		return false
	}
	// From here on: who opens to a leader that has died would find its successor late.
	wg.Go(func() {
		defer cancel()
		v.awaitOther(ctx, lead)
	})
	opening, opened := context.WithTimeout(ctx, lag.Stretch(srv.cfg.Transport, protocol.OpenTimeout))
	// Aside, because a caller that does not read stops the leader's stream to us, too.
	on, err := srv.cfg.Transport.OpenAside(opening, name, transport.ClassCommand)
	opened()
	if err != nil {
		return false
	}
	defer on.Cancel()
	// Never a FrameRelay: so there is no second hop and no circle.
	if on.WriteFrames(srv.relayHello(ctx, hello)) != nil {
		return false
	}
	defer context.AfterFunc(ctx, on.Cancel)()
	// A caller that is stopped must not hold the relay's place.
	defer context.AfterFunc(ctx, func() {
		_ = st.SetWriteDeadline(time.Now().Add(time.Second))
	})()
	wg.Go(func() {
		pass(on, st)
		// The leader's last word is still to be read: a reset at once could overtake it.
		_ = st.SetDeadline(time.Now().Add(time.Second))
		_ = st.Close()
	})
	pass(st, on)
	cancel()
	return true
}

// pass copies frames until one of the streams ends. It holds one frame at a time: who
// does not read stops who writes, by the flow control of both streams.
func pass(from, to *transport.Stream) {
	var buf []byte
	for {
		typ, payload, err := from.ReadFrame()
		if err != nil {
			return
		}
		buf = wire.AppendFrame(buf[:0], typ, payload)
		if to.WriteFrames(buf) != nil {
			return
		}
	}
}

// awaitOther returns when this voter does not hear the given leader any more, or ctx ends.
func (v *Voter) awaitOther(ctx context.Context, lead uint64) {
	for ctx.Err() == nil {
		changed := v.host.Changed()
		// The stream ends with the leader it leads to, or the caller would wait on a way that goes
		// nowhere while another one is open.
		if v.view.Load().leader != lead || v.deaf.Load() {
			return
		}
		wait.Await(ctx, wait.Forever, changed, nil)
	}
}
