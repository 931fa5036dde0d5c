package workqueue

import (
	"context"
	"io"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

type tree struct {
	Name  string
	Left  *tree
	Other map[string][]tree
}

type mixed struct {
	embedded
	At      time.Time
	From    netip.Addr
	Any     any
	Err     error
	Ignored func()   `msgpack:"-"`
	hidden  chan int `msgpack:"-"`
}

type embedded struct{ Count int }

// explosive panics when it is decoded.
type explosive struct{}

func (explosive) MarshalBinary() ([]byte, error) { return []byte("x"), nil }
func (*explosive) UnmarshalBinary([]byte) error  { panic("boom") }

func TestPayloadTypesThatCannotTravelAreRefusedAtOpen(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		refused := func(why string, err error) {
			t.Helper()
			var bad *InvalidError
			require.ErrorAs(t, err, &bad)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			require.Contains(t, err.Error(), why)
		}
		_, err := Open[func()](nodes[0], "q", Config{})
		refused("func() is a func", err)
		_, err = Open[struct{ Done []chan int }](nodes[0], "q", Config{})
		refused(".Done is a chan", err)
		_, err = Open[struct{ In *struct{ R io.Reader } }](nodes[0], "q", Config{})
		refused(".In.R is a io.Reader", err)
		_, err = Open[map[string]complex128](nodes[0], "q", Config{Mode: Volatile})
		refused("complex128", err)
		_, err = Open[[]uintptr](nodes[0], "q", Config{}) // the encoder has nothing for it, and panics
		refused("uintptr", err)
		_, err = Open[struct{ name string }](nodes[0], "q", Config{})
		refused("no exported field", err)
		for _, err := range []error{
			second(Open[tree](nodes[0], "a", Config{})), second(Open[*mixed](nodes[0], "b", Config{})), second(Open[struct{}](nodes[0], "c", Config{})),
			second(Open[any](nodes[0], "d", Config{})), second(Open[[]byte](nodes[0], "e", Config{})), second(Open[time.Time](nodes[0], "f", Config{})),
		} {
			require.NoError(t, err)
		}
	})
}

// The handler hears of it: who waits for the task could only find that something is missing.
func TestResultsAndCheckpointsThatCannotTravelAreRefused(t *testing.T) {
	var task Task[load]
	type receipt struct{ number string }
	for _, bad := range []any{receipt{"7"}, struct{ Done chan int }{}} {
		require.ErrorIs(t, task.SetResult(bad), consensus.ErrInvalid, "%T", bad)
		require.ErrorIs(t, task.Checkpoint(bad), consensus.ErrInvalid, "%T", bad)
	}
	for _, good := range []any{nil, 7, &embedded{7}, map[string]any{"a": 7}} {
		require.NoError(t, task.SetResult(good))
	}
}

func second[A any](_ A, err error) error { return err }

func TestWhatPanicsWhileItIsDecodedIsUndecodable(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[explosive](nodes[0], "q", Config{Mode: mode, MaxAttempts: 1})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.work.Go(func() {
			_ = q.Handle(ctx, func(context.Context, *Task[explosive]) error { return nil }, Workers{N: 1})
		})
		_, err = q.Submit(t.Context(), explosive{})
		require.NoError(t, err)
		pass(500 * time.Millisecond)
		s := statsOf(t, q)
		require.Zero(t, s.Dead)
		require.Equal(t, 1, s.Undecodable)
	})
}
