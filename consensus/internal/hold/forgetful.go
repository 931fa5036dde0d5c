package hold

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/outcome"
)

// outwaitEarlierProcess returns when no caller can still rely on a hold that a lone node in memory granted before it
// restarted. Requests that do not wait for a holder wait here too, because the name is probably free.
func outwaitEarlierProcess(ctx context.Context, s *lease.Session, r *Request) error {
	left := s.UntilHolds()
	if left <= 0 {
		return nil
	}

	over := time.NewTimer(left)
	defer over.Stop()
	for refusing := r.refusing(s.Keeper()); ; {
		select {
		case <-over.C:
			return nil
		case <-ctx.Done():
			return outcome.NothingDone(fmt.Errorf(
				"%w while waiting for the holds from before the start of a lone node in memory to expire: allow %v more, or give that node a Dir",
				outcome.ContextError(ctx), s.UntilHolds().Truncate(time.Second)+time.Second))
		case <-s.Context().Done():
			return context.Cause(s.Context())
		case <-refusing:
			if refusing = nil; !insideRunning(ctx, s.Keeper()) {
				return errRefused
			}
		}
	}
}
