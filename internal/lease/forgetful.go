package lease

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// ForgetfulTTL is the longest lease that a lone node in memory promises to a caller in another process, unless its
// pace needs more. It is more than twice the interval at which the clients of the API renew.
const ForgetfulTTL = 5 * time.Second

// grantedBy returns the terms that apply after the answer to an OpenSession or Resume; see [command.Forgetful].
// The cluster keeps the TTL that was asked for, so only the owner's side of the lease becomes shorter.
func (t terms) grantedBy(answer *command.Result) terms {
	f := command.ForgetfulOf(answer)
	if f.MaxTTL > 0 && f.MaxTTL < t.ttl {
		t.ttl, t.shortened = f.MaxTTL, true
	}
	if f.Wait > 0 {
		t.holdsFrom = time.Now().Add(f.Wait)
	}
	return t
}

// UntilHolds returns how long the session must still wait before it takes a lock, a permit or a leadership.
// It is positive only just after the start of a lone node in memory.
func (s *Session) UntilHolds() time.Duration {
	if s.holdsFrom.IsZero() {
		return 0
	}
	return time.Until(s.holdsFrom)
}
