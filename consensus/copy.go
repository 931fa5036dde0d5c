package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Copy copies the state linearizably: all that was answered before the call is in it. It
// comes from this node's own replica if that is in touch with the leader, else from another
// voter, and is asked for again until it is here whole or ctx ends, then with [ErrNoQuorum].
// Nothing is applied at the one that copies while it encodes, as for any snapshot.
func (c *Client) Copy(ctx context.Context) (*Copy, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(ErrClosed) })()
	for attempt := 0; ctx.Err() == nil; attempt++ {
		got, err := c.copyOnce(ctx, attempt)
		if err == nil {
			return got, nil
		}
		c.cfg.Logger.Debug("consensus: the state is not copied yet", "err", err)
		_ = pause(ctx, retryWait)
	}
	if errors.Is(context.Cause(ctx), ErrClosed) {
		return nil, ErrClosed
	}
	return nil, noQuorum(ctx, "copy the state", c.host.Why())
}

// copyOnce asks the own replica first, which costs no network, and else another voter with each
// attempt: the one before may be the one that is cut off.
func (c *Client) copyOnce(ctx context.Context, attempt int) (*Copy, error) {
	if v := c.host.Reader(); v != nil {
		got, err := v.copy(ctx)
		if !errors.Is(err, errStopped) {
			return got, err
		}
	}
	names := slices.DeleteFunc(c.host.VoterNames(), func(name string) bool { return name == c.cfg.Name })
	if len(names) == 0 {
		return nil, errMoved
	}
	return c.fetch(ctx, names[attempt%len(names)])
}

// fetch gets a copy from another voter.
func (c *Client) fetch(ctx context.Context, from string) (*Copy, error) {
	opening, opened := context.WithTimeout(ctx, openWithin)
	st, err := c.cfg.Transport.Open(opening, from, transport.ClassBulk)
	opened()
	if err != nil {
		return nil, err
	}
	defer st.Cancel()
	defer context.AfterFunc(ctx, st.Cancel)()
	if err := st.WriteFrames(wire.AppendFrame(nil, frameCopy, appendHello(nil, c.host.Hash(), nil))); err != nil {
		return nil, err
	}
	typ, payload, err := st.ReadFrame() // without a limit: to encode a large state takes a while
	if err != nil {
		return nil, err
	}
	p := parser{b: payload}
	got, size := p.copied()
	if typ != frameCopied || p.bad {
		return nil, errMalformed
	}
	// Memory is taken for what has come, not for what was announced.
	for uint64(len(got.State)) < size {
		_ = st.SetReadDeadline(time.Now().Add(carrySilence))
		typ, data, err := st.ReadFrame()
		if err != nil {
			return nil, fmt.Errorf("%d of %d bytes came from %s: %w", len(got.State), size, from, err)
		}
		// An empty part would keep us here without an end.
		if typ != framePart || len(data) == 0 || uint64(len(got.State)+len(data)) > size {
			return nil, errMalformed
		}
		got.State = append(got.State, data...)
	}
	return got, nil
}
