package limit

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// A cluster below version.FollowedLimits knows only Adopt, which would undo a Set. So a Handler uses the stored
// limit there, asks whether that comes from a program, and only then sends an Adopt. A replica of the previous
// release cannot say, and the limit then stays.

// askEvery is how often a node asks about one mismatch.
const askEvery = 20 * time.Second

func (l *Limiter) clusterCannotFollow(ctx context.Context) bool {
	v := l.keeper.AwaitVersion(ctx)
	return v != 0 && v < version.FollowedLimits
}

// tryAdoption adopts the limit of l if res, the answer to a Take of key, shows another one that nobody has set.
// After a failure, a later call tries again.
func (l *Limiter) tryAdoption(ctx context.Context, key string, res command.Result) {
	stored, _ := storedIn(res)
	if stored == (command.Limit{}) || !l.leases.dueToAsk(mismatch{l.name, l.terms, stored}, time.Now()) {
		return
	}

	// A stale read is answered by this node's own replica, which is of this release.
	const recent = time.Second
	origin, err := l.keeper.QueryStale(ctx, &command.Query{Kind: command.QueryBuckets, Name: l.name, After: "\xff", Limit: 1}, command.Staleness{MaxAge: recent})
	var list command.BucketList
	if err != nil || origin.N != command.LimitOfProgram || command.Decode(origin.Body, &list) != nil || list.Limiter.Limit != stored {
		return
	}

	// It takes no tokens, and so is heeded only for a key that is in use. Such a key has a Refill.
	res, err = l.do(ctx, command.OnceKey{}, command.OpTake, &command.Take{Name: l.name, Limit: l.terms, Key: key, Policy: command.LimitAdopt})
	if still, heeded := storedIn(res); err == nil && heeded && still == (command.Limit{}) {
		l.leases.firstSeen(mismatch{l.name, l.terms, stored}) // there is nothing left to warn of
		l.logAdoption(stored)
	}
}

// storedIn returns the other limit under which a Take was decided, if there is one, and whether its key is in use.
func storedIn(res command.Result) (stored command.Limit, inUse bool) {
	var has command.Taken
	if (res.Code != command.OK && res.Code != command.Limited) || command.Decode(res.Body, &has) != nil {
		return command.Limit{}, false
	}
	return has.Stored, has.Refill != 0
}

func (s *leaseTable) dueToAsk(m mismatch, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, ok := s.tried[m]; ok && now.Sub(last) < askEvery {
		return false
	}
	if s.tried == nil || len(s.tried) >= maxWarned {
		s.tried = map[mismatch]time.Time{}
	}
	s.tried[m] = now
	return true
}
