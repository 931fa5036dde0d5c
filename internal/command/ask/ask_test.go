package ask_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/outcome"
)

// fixed answers every read and every command in the same way.
type fixed struct {
	res command.Result
	err error
}

func (f fixed) Query(context.Context, *command.Query) (command.Result, error) { return f.res, f.err }

func (f fixed) Do(context.Context, command.Op, command.Message) (command.Result, error) {
	return f.res, f.err
}

// unanswered returns an unknown outcome whose Retry gets res.
func unanswered(res command.Result) error {
	return outcome.Unanswered(context.Canceled, func(context.Context) (command.Result, error) { return res, nil })
}

var invalid = command.Result{Code: command.Invalid, Body: []byte("no name")}

func TestFromDecodesTheAnswer(t *testing.T) {
	body := command.Encode(&command.KeyEntry{Key: "a", Rev: 7})
	entry, err := ask.Key("a").From(t.Context(), fixed{res: command.Result{Body: body}})
	require.NoError(t, err)
	require.Equal(t, command.Rev(7), entry.Rev)

	value, err := ask.Counter("a").From(t.Context(), fixed{res: command.Result{N: 1<<64 - 3}})
	require.NoError(t, err)
	require.Equal(t, int64(-3), value)
}

func TestFromKeepsTheCauseOfAFailure(t *testing.T) {
	errOwn := errors.New("own")
	q := ask.Key("a")
	own := q.RefusedAs(func(command.Result) error { return errOwn })
	missing := fixed{res: command.Result{Code: command.NotFound}}

	for _, c := range []struct {
		query ask.Query[command.KeyEntry]
		from  fixed
		want  error
		text  string
	}{
		{q, missing, ask.ErrNotFound, "not found"},
		{q, fixed{res: invalid}, consensus.ErrInvalid, "read: invalid: no name"},
		{q.Named("look"), fixed{res: invalid}, consensus.ErrInvalid, "look: invalid: no name"},
		{own, missing, errOwn, "own"},
		{own, fixed{err: context.Canceled}, context.Canceled, "context canceled"},
	} {
		_, err := c.query.From(t.Context(), c.from)
		require.ErrorIs(t, err, c.want)
		require.EqualError(t, err, c.text)
	}
}

func TestNotFoundKeepsItsFactsWhereAReadNeedsThem(t *testing.T) {
	missing := fixed{res: command.Result{Code: command.NotFound, Rev: 7, Token: 9}}

	key, err := ask.KeyAndRevision("a").From(t.Context(), missing)
	require.NoError(t, err)
	require.Equal(t, ask.KeyState{Rev: 7}, key)

	election, err := ask.Election("a", 0).From(t.Context(), missing)
	require.NoError(t, err)
	require.Equal(t, ask.ElectionState{Info: command.LockInfo{Last: 9}, Rev: 7}, election)

	_, err = ask.LastToken("a").From(t.Context(), fixed{res: invalid})
	require.ErrorIs(t, err, consensus.ErrInvalid)
}

func TestDoNamedRefusesAlikeInTheCallAndInItsRetry(t *testing.T) {
	const refusal = "pause: invalid: no name"
	err := ask.DoNamed(t.Context(), fixed{res: invalid}, "pause", command.OpPause, &command.Pause{}, nil)
	require.EqualError(t, err, refusal)

	err = ask.DoNamed(t.Context(), fixed{err: unanswered(invalid)}, "pause", command.OpPause, &command.Pause{}, nil)
	require.ErrorIs(t, err, consensus.ErrUnknown)
	require.ErrorContains(t, err, "pause: ")

	_, err = consensus.Retry[any](t.Context(), err)
	require.EqualError(t, err, refusal)
}

func TestFinishValueGivesItsResultToRetry(t *testing.T) {
	double := func(res command.Result) (uint64, error) { return 2 * res.N, nil }
	_, err := ask.FinishValue(command.Result{}, unanswered(command.Result{N: 21}), double)
	require.ErrorIs(t, err, consensus.ErrUnknown)

	n, err := consensus.Retry[uint64](t.Context(), err)
	require.NoError(t, err)
	require.Equal(t, uint64(42), n)
}
