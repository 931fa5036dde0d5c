package executor

import (
	"cmp"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Constraints is what few tasks ask for: of the nodes that run them, and of other tasks.
type Constraints struct {
	Labels      map[string]string
	HasAffinity bool // Affinity was given
	Soft        bool
	After       []queuetype.TaskID

	FairKey    string
	HasFairKey bool // FairKey was given

	Debounce bool
	MaxDelay *time.Duration // nil unless it was given

	OpensGroup bool
	Group      *queuetype.Group // nil unless InGroup was given

	InTx bool // InTx was given
	Tx   *kv.Tx
	IDs  []*queuetype.TaskID
}

// Limits is what a task has, of its own or by a Config.
type Limits struct {
	Attempts int
	Timeout  time.Duration
}

// OrNil returns nil for what nearly all tasks have, nothing of their own: it takes no room then.
func (a Limits) OrNil() *Limits {
	if a == (Limits{}) {
		return nil
	}
	return new(a)
}

// OwnLimits is what the task has of its own.
func (j *Job) OwnLimits() Limits {
	if j.Limits == nil {
		return Limits{}
	}
	return *j.Limits
}

// EffectiveLimits is what holds for an attempt: the task's own, or else the Config's, or else the queue's.
func (j *Job) EffectiveLimits(c *Options) Limits {
	own, inherited := j.OwnLimits(), j.InheritedLimits(c)
	return Limits{cmp.Or(own.Attempts, inherited.Attempts, c.MaxAttempts), cmp.Or(own.Timeout, inherited.Timeout, c.Timeout)}
}

// InheritedLimits is what another process has declared for the queue, as far as the Config does not set it.
func (j *Job) InheritedLimits(c *Options) (l Limits) {
	if j.Assigned == nil {
		return l
	}
	if c.DefaultAttempts {
		l.Attempts = int(j.Assigned.Declared.Attempts)
	}
	if c.Timeout == 0 {
		l.Timeout = time.Duration(j.Assigned.Declared.Timeout)
	}
	return l
}

// LastAttempt reports whether a failure that counts would now kill the task.
func (j *Job) LastAttempt(c *Options) bool { return int(j.Failed)+1 >= j.EffectiveLimits(c).Attempts }

// restartsWhenRefused reports whether the task runs again, at no cost, after its handler has returned a refusal.
// A task with one attempt does not, because its handler may not be safe to repeat.
func (j *Job) restartsWhenRefused(c *Options) bool {
	return !c.AtMostOnce && j.EffectiveLimits(c).Attempts != 1
}

// Spec is a task to be submitted.
type Spec struct {
	Payload     []byte
	Carry       string    // encoded observe.Task.Carry
	At          time.Time // zero: now
	Priority    int
	Deadline    time.Time // zero: none
	Unique      string
	Window      time.Duration
	OrderKey    string
	Limits      Limits
	Constraints *Constraints
	UntilStart  bool // the unique key is free once the task is assigned
	Expiry      time.Duration
}
