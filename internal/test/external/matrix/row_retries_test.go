package matrix

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "retries",
		packages: []string{"consensus"},
		workload: useRetries,
		detail:   true,
		promises: promises{
			"once":      "Retry applies a command at most once and returns its result.",
			"no-effect": "A Retry that is refused has changed nothing.",
			"resolved":  "Retry finds the outcome while the session lasts, unless a limit has discarded it.",
		},
	})
}

func useRetries(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			if err := errOf(p.KV("").Delete(ctx, key)); err != nil {
				return err
			}
			<-time.After(workTime)
			brief, cancel := context.WithTimeout(ctx, time.Microsecond)
			defer cancel()
			_, err := p.KV("").Put(brief, key, nil, kv.IfAbsent())
			<-time.After(period)
			_, err = consensus.Retry[kv.Rev](ctx, err)
			c.check("once", !errors.Is(err, kv.ErrConflict), "%v", err)
			c.check("resolved", !errors.Is(err, consensus.ErrOutcomeLost) || c.mayRepeat() || c.allows(consensus.ErrOverloaded) || p.stopping(), "%v", err)
			if err == nil {
				c.eventually("once", isPresent(key))
			} else if noEffect(err) {
				c.eventually("no-effect", isAbsent(key))
			}
			if metFullWindow(err) {
				return nil
			}
			return except(err, consensus.ErrNoQuorum)
		}, nil
	}
}

// metFullWindow reports a refusal at a limit on the answers of one session. A caller that still waits has its
// command repeated there, but Retry returns what became of the abandoned one.
func metFullWindow(err error) bool {
	return errors.Is(err, consensus.ErrOverloaded) && strings.Contains(err.Error(), `limit "session_answer`)
}
