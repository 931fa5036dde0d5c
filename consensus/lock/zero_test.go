package lock_test

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/barrier"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A hold is nil after a Lock whose error was not looked at, and a handle is its zero value in a
// struct that nobody has filled in.
func TestNoHandleThatNobodyHasMadePanics(t *testing.T) {
	for _, handle := range []any{
		(*lock.Hold)(nil), &lock.Hold{}, (*election.Leadership)(nil), &election.Leadership{},
		&lock.Mutex{}, &lock.RWMutex{}, &lock.Semaphore{}, &election.Election{},
		&barrier.Barrier{}, &barrier.Latch{}, &counter.Counter{}, &limit.Limiter{},
	} {
		v := reflect.ValueOf(handle)
		for i := range v.NumMethod() {
			call(t, v, v.Type().Method(i).Name)
		}
	}
	for _, s := range []*session.Session{nil, {}} {
		for _, method := range []string{"ID", "Context", "TTL", "Deadline", "Valid", "Err", "Secret", "NearExpiry", "Suspend", "Close"} {
			call(t, reflect.ValueOf(s), method)
		}
	}
}

// call calls a method with arguments that are as empty. If it can say what is wrong it must.
func call(t *testing.T, v reflect.Value, method string) {
	what := v.Type().String() + "." + method
	defer func() {
		if p := recover(); p != nil {
			t.Errorf("%s: panic: %v", what, p)
		}
	}()
	m := v.MethodByName(method)
	var args []reflect.Value
	for i := range m.Type().NumIn() {
		switch in := m.Type().In(i); {
		case in == reflect.TypeFor[context.Context]():
			args = append(args, reflect.ValueOf(t.Context()))
		case !m.Type().IsVariadic() || i < m.Type().NumIn()-1:
			args = append(args, reflect.Zero(in))
		}
	}
	for _, out := range m.Call(args) {
		if s, ok := out.Interface().(iter.Seq2[election.Leader, error]); ok { // its last pair has the error
			for _, err := range s {
				require.ErrorIs(t, err, consensus.ErrInvalid, what)
			}
		}
		if out.Type() == reflect.TypeFor[error]() {
			err, _ := out.Interface().(error)
			require.ErrorIs(t, err, consensus.ErrInvalid, what)
		}
		if ctx, ok := out.Interface().(context.Context); ok {
			require.ErrorIs(t, context.Cause(ctx), consensus.ErrInvalid, what)
		}
	}
}

func TestNilAndEmptyArgumentsAreInvalid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		second := func(_ any, err error) error { return err }
		run := func(context.Context, lock.Token) (int, error) { return 0, errors.New("it runs") }
		var none *node.Node
		_, _, unmade := once.Do(t.Context(), none, "k", run)
		for what, err := range map[string]error{
			"downgrade":             second(n.RWMutex("m").Downgrade(t.Context(), &lock.Hold{})),
			"session option":        second(n.Session(t.Context(), time.Minute, nil)),
			"resume option":         second(n.Resume(t.Context(), 1, []byte("x"), nil)),
			"lock under no session": second(n.Mutex("m").Lock(t.Context(), lock.WithSession(&session.Session{}))),
			"campaign under none":   second(n.Election("m").Campaign(t.Context(), nil, election.WithSession(&session.Session{}))),
			"once without a node":   unmade,
			"limiter option":        second(n.Limiter("l", limit.Limit{Rate: 1}).Allow(t.Context(), "", 1, nil)),
			"counter option":        second(n.Counter("c").Add(t.Context(), 1, nil)),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, what)
		}
	})
}
