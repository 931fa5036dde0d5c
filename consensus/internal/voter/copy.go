package voter

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// A goroutine that encodes a view sleeps for encodeRest after each encodeRun. To yield would not be
// enough: the runtime polls the network only every 10 ms while all processors have work.
const (
	encodeRun  = 2 * time.Millisecond
	encodeRest = 500 * time.Microsecond
)

// encode writes a view to the writer that open returns, while entries are applied. It fails once
// an entry has panicked, which may have left the view's records inconsistent.
func (v *Voter) encode(ctx context.Context, view *codec.View, open func(size int64) (io.Writer, error)) (err error) {
	defer machine.Contain("snapshot encoding", &err)
	var w io.Writer
	rested := time.Now()
	begin := func(size int64) (err error) {
		w, err = open(size)
		return err
	}
	return view.Encode(v.mu.RLocker(), begin, func(piece []byte) error {
		if err := v.machineErr(); err != nil {
			return err
		}
		if time.Since(rested) >= encodeRun {
			if !wait.Sleep(ctx, encodeRest) {
				return ctx.Err()
			}
			rested = time.Now()
		}
		if len(piece) == 0 {
			return nil
		}
		_, err := w.Write(piece)
		return err
	})
}

// Copy writes a linearizable copy of the whole state, in pieces.
func (v *Voter) Copy(ctx context.Context, to protocol.CopyTarget) error {
	if err := v.look(ctx, func(*machine.Machine) {}); err != nil {
		return err
	}
	return v.CopyApplied(ctx, to)
}

// freeze returns the view that take makes of the machine, and its index and revision. Its error is a *machine.PanicError.
func (v *Voter) freeze(take func(*machine.Machine) *codec.View) (_ *codec.View, _ protocol.Copy, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.machine.Err(); err != nil {
		return nil, protocol.Copy{}, err
	}
	defer machine.Contain("snapshot encoding", &err)
	return take(v.machine), protocol.Copy{Index: v.machine.Applied(), Rev: v.machine.Rev()}, nil
}

// give sends a copy to a node that asks for one. It sends one at a time, because each keeps the
// records that change meanwhile.
func (v *Voter) give(ctx context.Context, st *transport.Stream, to string, stale bool) error {
	select {
	case v.copying <- struct{}{}:
		defer func() { <-v.copying }()
	case <-ctx.Done():
		return ctx.Err()
	case <-v.ctx.Done():
		return protocol.ErrStopped
	}
	write := v.Copy
	if stale {
		write = v.CopyApplied
		v.cfg.Logger.Info("consensus: a backup is taken of this node's state, without a quorum", "caller", to)
	}
	err := write(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
		out := &copySender{ctx: ctx, stream: st, pace: newPacer(time.Now())}
		return out, out.send(protocol.FrameCopied, protocol.AppendCopyHeader(nil, &protocol.Copy{Index: index, Rev: rev}, uint64(size)))
	})
	if err == nil {
		part(st, nil)
	}
	return err
}

// copySender writes a state as paced frames.
type copySender struct {
	ctx    context.Context
	stream *transport.Stream
	pace   pacer
	frame  []byte
}

func (s *copySender) Write(b []byte) (n int, err error) {
	for data := range slices.Chunk(b, carryChunk) {
		if err := s.pace.wait(s.ctx, s.stream, len(data)); err != nil {
			return n, err
		}
		if err := s.send(protocol.FramePart, data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

func (s *copySender) send(typ byte, payload []byte) error {
	_ = s.stream.SetWriteDeadline(time.Now().Add(protocol.BulkTimeout))
	s.frame = wire.AppendFrame(s.frame[:0], typ, payload)
	return s.stream.WriteFrames(s.frame)
}
