package workqueue

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

type fault struct{ why string }

func (f *fault) Error() string { return f.why }

// To return a nil pointer as an error is a common mistake: it is not nil, and its text panics.
func TestAnErrorThatPanicsIsAFailedAttempt(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		qs, stop := serve(t, nodes, Config{Mode: mode, MaxAttempts: 2}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				var none *fault
				if task.Payload.N == 1 {
					return Dead(none)
				}
				return none
			}
		})
		defer stop()
		for n, attempts := range []int{2, 1} {
			id, err := qs[0].Submit(t.Context(), load{n})
			require.NoError(t, err)
			r, err := qs[0].Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, []any{"dead", attempts}, []any{r.State, r.Attempts})
			require.Contains(t, r.Err, "panicked")
		}
	})
}

func TestABackoffThatFailsCostsNoTaskItsEnd(t *testing.T) {
	for name, fail := range map[string]func(){"panic": func() { panic("boom") }, "goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
				cfg := Config{Mode: mode, MaxAttempts: 3, Backoff: func(int, error) time.Duration { fail(); return 0 }}
				qs, stop := serve(t, nodes, cfg, 1, func(string) Handler[load] {
					return func(context.Context, *Task[load]) error { return errors.New("broken") }
				})
				defer stop()
				id, err := qs[0].Submit(t.Context(), load{})
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				r, err := qs[0].Wait(ctx, id)
				require.NoError(t, err)
				require.Equal(t, []any{"dead", "broken", 3}, []any{r.State, r.Err, r.Attempts})
			})
		})
	}
}

type mute struct{ Schedule }

func (mute) String() string { panic("boom") }

func TestAScheduleOutlivesWhatItsOwnerWrote(t *testing.T) {
	testsize.Medium(t)
	for name, fail := range map[string]func(){"panic": func() { panic("boom") }, "goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				q, err := Open[load](nodes[0], "jobs", Config{})
				require.NoError(t, err)
				ticks := 0
				mk := func(time.Time) load {
					if ticks++; ticks == 1 {
						fail()
					}
					return load{ticks}
				}
				require.NoError(t, q.Cron(t.Context(), "often", mute{Every(time.Minute)}, mk, RunOnce))
				pass(200 * time.Second)
				s, err := q.Stats(t.Context())
				require.NoError(t, err)
				require.Equal(t, 2, s.Ready, "of three ticks, the first of which failed")
			})
		})
	}
}
