package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/mailbox"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Copy copies the state linearizably: all that was answered before the call is in it. It
// comes from this node's own replica if that is in touch with the leader, else from another
// voter, and is asked for again until it is here whole or ctx ends, then with [outcome.ErrNoQuorum].
// Nothing is applied at the one that copies while it encodes, as for any snapshot.
func (c *Client) Copy(ctx context.Context) (*protocol.Copy, error) {
	if err := c.permittedCopy(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(outcome.ErrClosed) })()
	for attempt := 0; ctx.Err() == nil; attempt++ {
		got, err := c.copyOnce(ctx, attempt)
		if err == nil || errors.Is(err, outcome.ErrDenied) {
			return got, err
		}
		c.cfg.Logger.Debug("consensus: the state is not copied yet", "err", err)
		_ = mailbox.Sleep(ctx, protocol.RetryWait)
	}
	if errors.Is(context.Cause(ctx), outcome.ErrClosed) {
		return nil, outcome.ErrClosed
	}
	return nil, outcome.NoQuorum(ctx, "copy the state", c.host.Why())
}

// copyOnce asks the own replica first, which costs no network, and else another voter with each
// attempt: the one before may be the one that is cut off.
func (c *Client) copyOnce(ctx context.Context, attempt int) (*protocol.Copy, error) {
	if v := c.host.Reader(); v != nil {
		got, err := v.Copy(ctx)
		if !errors.Is(err, protocol.ErrStopped) {
			return got, err
		}
	}
	names := slices.DeleteFunc(c.host.VoterNames(), func(name string) bool { return name == c.cfg.Name })
	if len(names) == 0 {
		return nil, protocol.ErrMoved
	}
	return c.fetch(ctx, names[attempt%len(names)])
}

// fetch gets a copy from another voter.
func (c *Client) fetch(ctx context.Context, from string) (*protocol.Copy, error) {
	opening, opened := context.WithTimeout(ctx, protocol.OpenTimeout)
	st, err := c.cfg.Transport.Open(opening, from, transport.ClassBulk)
	opened()
	if err != nil {
		return nil, err
	}
	defer st.Cancel()
	defer context.AfterFunc(ctx, st.Cancel)()
	if err := st.WriteFrames(wire.AppendFrame(nil, protocol.FrameCopy, protocol.AppendHello(nil, c.host.Hash(), nil))); err != nil {
		return nil, err
	}
	typ, payload, err := st.ReadFrame() // without a limit: to encode a large state takes a while
	if err != nil {
		return nil, err
	}
	if typ == protocol.FrameDenied {
		return nil, cmp.Or(denial(outcome.ParseDenied(string(payload))), protocol.ErrMalformed)
	}
	p := protocol.Parser{Rest: payload}
	got, size := p.CopyHeader()
	if typ != protocol.FrameCopied || p.Bad {
		return nil, protocol.ErrMalformed
	}
	// Memory is taken for what has come, not for what was announced.
	for uint64(len(got.State)) < size {
		_ = st.SetReadDeadline(time.Now().Add(protocol.BulkTimeout))
		typ, data, err := st.ReadFrame()
		if err != nil {
			return nil, fmt.Errorf("%d of %d bytes came from %s: %w", len(got.State), size, from, err)
		}
		// An empty part would keep us here without an end.
		if typ != protocol.FramePart || len(data) == 0 || uint64(len(got.State)+len(data)) > size {
			return nil, protocol.ErrMalformed
		}
		got.State = append(got.State, data...)
	}
	return got, nil
}
