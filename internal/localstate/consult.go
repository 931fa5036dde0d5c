package localstate

import (
	"bytes"
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/machine"
)

// Remains is a Continuation with an encoded state.
type Remains struct {
	Cluster uint64
	State   []byte    // as machine.Machine.Encode returns it; nil if there is none
	Source  string    // of State, for the log
	Current time.Time // State has all that was committed before this time

	// Index and Incarnation are the highest that the cluster is known to have reached.
	Index, Incarnation uint64
}

// Consult is a Store without claims, which adds what it knows to the remains. After an error the cluster must
// not continue yet.
type Consult func(context.Context, Remains) (Remains, error)

// LastClaim implements Store.
func (Consult) LastClaim(context.Context) (forming.Claim, error) { return forming.Claim{}, nil }

// Abandon implements Store.
func (Consult) Abandon(context.Context, Continuation) error { return nil }

// Continue implements Store.
func (consult Consult) Continue(ctx context.Context, c Continuation, _ bool) (Continuation, error) {
	r := Remains{Cluster: c.Group.Cluster, Source: c.Source, Current: c.Current, Index: c.Index, Incarnation: c.Incarnation}
	if c.State != nil {
		m, err := c.State(ctx)
		if err != nil {
			return c, err
		}
		r.State = m.Encode()
	}
	r, err := consult(ctx, r)
	c.State, c.Source, c.Current, c.Index, c.Incarnation, c.Base = nil, r.Source, r.Current, r.Index, r.Incarnation, 0
	if r.State != nil {
		c.State = func(context.Context) (*machine.Machine, error) {
			return machine.Load(bytes.NewReader(r.State), int64(len(r.State)))
		}
	}
	return c, err
}
