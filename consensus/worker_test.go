package consensus

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// caller is one goroutine of a benchmark with a session of its own.
type worker struct {
	client  *Client
	session machine.SessionID
	seq     uint64
	name    string
}

func newWorker(b testing.TB, n *node, i int) *worker {
	ctx, cancel := within(10 * time.Second)
	defer cancel()
	r, err := n.engine.Client().Do(ctx, machine.Cmd{Op: machine.OpOpenSession, Body: machine.Encode(&machine.OpenSession{
		TTL: uint64(time.Hour), Node: n.cfg.Name, Boot: n.cfg.Boot, Nonce: rand.Uint64()})})
	require.NoError(b, err)
	return &worker{client: n.engine.Client(), session: machine.SessionID(r.N), name: fmt.Sprint("lock/", i)}
}

func (w *worker) do(op machine.Op, m machine.Message) (machine.Result, error) {
	w.seq++
	return w.client.Do(context.Background(), machine.Cmd{Session: w.session, Seq: w.seq, Floor: w.seq, Op: op, Body: machine.Encode(m)})
}

func (w *worker) lockUnlock() error {
	r, err := w.do(machine.OpAcquire, &machine.Acquire{Space: machine.SpaceLock, Name: w.name})
	if err != nil || r.Code != machine.OK {
		return fmt.Errorf("acquire: code %d: %w", r.Code, err)
	}
	r, err = w.do(machine.OpRelease, &machine.Release{Space: machine.SpaceLock, Name: w.name, Target: w.seq, Token: r.Token})
	if err != nil || r.Code != machine.OK {
		return fmt.Errorf("release: code %d: %w", r.Code, err)
	}
	return nil
}
