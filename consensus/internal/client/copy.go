package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Copy is CopyTo into memory.
func (c *Client) Copy(ctx context.Context) (*protocol.Copy, error) {
	var got protocol.Copy
	var state bytes.Buffer
	err := c.CopyTo(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
		got.Index, got.Rev = index, rev
		state.Grow(int(size))
		return &state, nil
	})
	if err != nil {
		return nil, err
	}
	got.State = state.Bytes()
	return &got, nil
}

// CopyTo copies the state linearizably, to the writer that to returns: all that was answered before
// the call is in it. This node's own replica writes it in pieces, if that is in touch with the leader.
// Otherwise it is fetched from another voter, again and again until it is here whole or ctx ends,
// then with [consensus.ErrNoQuorum]. to is called at most once, and its errors and those of its writer
// are returned as they are.
func (c *Client) CopyTo(ctx context.Context, to protocol.CopyTarget) error {
	if err := c.permittedCopy(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(consensus.ErrClosed) })()
	begun := false
	for ctx.Err() == nil {
		err := c.copyOnce(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
			begun = true
			return to(index, rev, size)
		})
		if begun && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return context.Cause(ctx)
		}
		if begun || errors.Is(err, consensus.ErrDenied) {
			return err
		}
		c.cfg.Logger.Debug("consensus: the state is not copied yet", "err", err)
		wait.Sleep(ctx, protocol.RetryWait)
	}
	if errors.Is(context.Cause(ctx), consensus.ErrClosed) {
		return consensus.ErrClosed
	}
	return outcome.NoQuorum(ctx, "copy the state", c.host.Why())
}

// copyOnce prefers this node's replica, which costs no network. Otherwise it asks the current source.
func (c *Client) copyOnce(ctx context.Context, to protocol.CopyTarget) error {
	if v := c.host.Reader(); v != nil {
		if err := v.Copy(ctx, to); !errors.Is(err, protocol.ErrStopped) {
			return err
		}
	}
	from := c.currentSource()
	if from == "" {
		return protocol.ErrMoved
	}
	err := c.copyFrom(ctx, from, false, to)
	if err != nil {
		c.sourceFailed(from)
	}
	return err
}

// CopyStale copies what the named node has applied, without a quorum. It calls local if that is this node.
func CopyStale(ctx context.Context, c *Client, from string, local func() error, to protocol.CopyTarget) error {
	if err := c.permittedCopy(); err != nil {
		return err
	}
	if from == c.cfg.Name {
		return local()
	}
	if err := c.copyFrom(ctx, from, true, to); err != nil {
		return fmt.Errorf("copy the state of %s: %w", from, err)
	}
	return nil
}

func (c *Client) copyFrom(ctx context.Context, from string, stale bool, to protocol.CopyTarget) error {
	state := newSpool(c.cfg.FS, c.cfg.Dir)
	defer state.close()
	got, size, err := c.fetch(ctx, from, stale, state)
	if err != nil {
		return err
	}
	w, err := to(got.Index, got.Rev, int64(size))
	if err != nil {
		return err
	}
	return state.writeTo(w)
}

// fetch gets a copy from another voter.
func (c *Client) fetch(ctx context.Context, from string, stale bool, state *spool) (*protocol.Copy, uint64, error) {
	opening, opened := context.WithTimeout(ctx, lag.Stretch(c.cfg.Transport, protocol.OpenTimeout))
	st, err := c.cfg.Transport.Open(opening, from, transport.ClassBulk)
	opened()
	if err != nil {
		return nil, 0, err
	}
	defer st.Cancel()
	defer context.AfterFunc(ctx, st.Cancel)()
	hello := protocol.AppendHello(nil, c.host.Hash())
	if stale {
		hello = append(hello, protocol.CopyStale)
	}
	if err := st.WriteFrames(wire.AppendFrame(nil, protocol.FrameCopy, hello)); err != nil {
		return nil, 0, err
	}
	typ, payload, err := st.ReadFrame() // without a limit: to measure a large state takes a while
	if err != nil {
		return nil, 0, err
	}
	if typ == protocol.FrameDenied {
		return nil, 0, cmp.Or(denial(outcome.ParseDenied(string(payload))), protocol.ErrMalformed)
	}
	p := protocol.Parser{Rest: payload}
	got, size := p.CopyHeader()
	if typ != protocol.FrameCopied || p.Bad {
		return nil, 0, protocol.ErrMalformed
	}
	// Space is taken for what has come, not for what was announced.
	for have := uint64(0); have < size; {
		_ = st.SetReadDeadline(time.Now().Add(protocol.BulkTimeout))
		typ, data, err := st.ReadFrame()
		if err != nil {
			return nil, 0, fmt.Errorf("%d of %d bytes came from %s: %w", have, size, from, err)
		}
		// An empty part would keep us here without an end.
		if typ != protocol.FramePart || len(data) == 0 || have+uint64(len(data)) > size {
			return nil, 0, protocol.ErrMalformed
		}
		state.add(data)
		have += uint64(len(data))
	}
	return got, size, nil
}
