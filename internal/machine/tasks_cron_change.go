package machine

import "slices"

// CronRecord is what cluster version 2 stores about a schedule beside its description and last
// tick. It is zero for a schedule that was last registered at version 1.
//
// The latest registration decides which definition is in force. A node that has another definition
// stands by, and resumes when the runners of the one in force are gone.
type CronRecord struct {
	Born uint64 // identifies the schedule from its creation to its removal
	Rev  uint64 // changes with every registration and every change of the definition
	Rank uint64 // the Rev of the latest registration of the definition in force

	CronDefinition
	Runners []CronRunner // nodes that have this definition, the latest last; some may be gone

	// The timing is in force after Since, in Unix ns. An earlier tick was missed only if the
	// schedule described by Previous had it too.
	Since    int64
	Previous string

	Rewound int64 // the last tick before the schedule was moved back to the wall clock; 0 if it never was
}

func (m *CronRecord) fields(k *coder) {
	k.u64(&m.Born)
	k.u64(&m.Rev)
	k.u64(&m.Rank)
	m.CronDefinition.fields(k)
	list(k, &m.Runners)
	k.i64(&m.Since)
	k.str(&m.Previous)
	k.i64(&m.Rewound)
}

// CronDefinition has digests that the nodes compute of the arguments of a schedule.
type CronDefinition struct {
	Timing  uint64 // of when the ticks are; 0 is unknown
	Options uint64 // of what becomes of them
}

func (m *CronDefinition) fields(k *coder) { k.u64(&m.Timing); k.u64(&m.Options) }

// CronRunner is one start of a node.
type CronRunner struct {
	Node string
	Boot uint64
}

func (m *CronRunner) fields(k *coder) { k.str(&m.Node); k.u64(&m.Boot) }

// CronRequest has the fields of [Cron] that cluster version 2 added.
type CronRequest struct {
	CronDefinition        // the sender's
	Seen           uint64 // ticks, Resume and Rewind are a Conflict unless this is the schedule's Rev
	Expire         uint64 // ns after its tick from which a task is not started; 0 is never

	// Resume puts the sender's definition in force after Since, with the Rank of its registration.
	// If it is in force already, the sender only becomes a runner.
	Resume bool
	Rank   uint64
	Since  int64

	// Rewind moves the last tick back to the wall clock if it is more than CronRewindAfter ahead.
	Rewind bool
}

func (m *CronRequest) fields(k *coder) {
	m.CronDefinition.fields(k)
	k.u64(&m.Seen)
	k.u64(&m.Expire)
	k.flag(&m.Resume)
	k.u64(&m.Rank)
	k.i64(&m.Since)
	k.flag(&m.Rewind)
}

const (
	// MaxCronRunners is the number of runners that a schedule remembers.
	MaxCronRunners = 8

	// CronRewindAfter is how far the last tick must be ahead of the wall clock, in ns, before ticks
	// may be repeated. It is well above the skew between two leaders.
	CronRewindAfter = 300 * second
)

// register puts the sender's definition in force from now on.
func (e *cron) register(a *apply, s *session, c *Cron) {
	e.Rev = a.m.mint()
	e.define(c, a.wall)
	e.Rank = e.Rev
	e.addRunner(s)
}

// resume carries out CronRequest.Resume.
func (e *cron) resume(a *apply, s *session, c *Cron) {
	if e.CronDefinition != c.CronDefinition {
		e.Rev, e.Rank = a.m.mint(), 0
		e.define(c, min(max(c.Since, e.Since), a.wall))
	}
	e.Rank = max(e.Rank, c.Rank)
	e.addRunner(s)
}

// define replaces the definition. A new timing is in force after since.
func (e *cron) define(c *Cron, since int64) {
	if !e.sameTiming(c.Schedule, c.Timing) {
		e.retime(c.Schedule, since)
		e.Runners = nil
	}
	if e.Options != c.Options {
		e.Runners = nil
	}
	e.schedule, e.CronDefinition = c.Schedule, c.CronDefinition
}

// sameTiming compares only the descriptions if a digest is unknown.
func (e *cron) sameTiming(schedule string, timing uint64) bool {
	return e.schedule == schedule && (e.Timing == timing || e.Timing == 0 || timing == 0)
}

// retime ends the present timing at since. Only one previous timing is kept, so ticks from before
// that one came into force are given up.
func (e *cron) retime(schedule string, since int64) {
	e.last, e.Since, e.Previous = max(e.last, e.Since), since, e.schedule
	if e.schedule == schedule { // the description does not tell the two apart
		e.Previous = ""
	}
}

func (e *cron) addRunner(s *session) {
	e.Runners = slices.DeleteFunc(e.Runners, func(r CronRunner) bool { return r.Node == s.opening.node })
	if len(e.Runners) >= MaxCronRunners {
		e.Runners = slices.Delete(e.Runners, 0, 1)
	}
	e.Runners = append(e.Runners, CronRunner{Node: s.opening.node, Boot: s.opening.boot})
}

// rewind carries out CronRequest.Rewind.
func (e *cron) rewind(wall int64) {
	if wallMinus(max(e.last, e.Since), wall) > CronRewindAfter {
		e.Rewound = e.last
		e.last, e.Since = min(e.last, wall), min(e.Since, wall)
	}
}

// dropExpired removes the ticks of a command that have expired, and sets the deadlines of the
// others. It returns the last tick that it removed, or 0.
func dropExpired(c *Cron, wall int64) (last int64) {
	if c.Expire == 0 {
		return 0
	}
	for len(c.Ticks) > 0 && uint64(wall)-c.Ticks[0] >= c.Expire {
		last, c.Ticks, c.Tasks = int64(c.Ticks[0]), c.Ticks[1:], c.Tasks[1:]
	}
	for i, tick := range c.Ticks {
		c.Tasks[i].Deadline = c.Expire - (uint64(wall) - tick)
	}
	return last
}

// restored returns what replaces the schedule e when a backup that has it as old is restored: the
// backup's progress under the present definition, which is the one that the nodes run.
func (e *cron) restored(old *cron) *cron {
	if e.Rev == 0 && old.Rev == 0 {
		return old
	}
	if !old.sameTiming(e.schedule, e.Timing) {
		since := e.Since
		if since == 0 {
			since = e.last
		}
		old.retime(e.schedule, since)
	}
	e.last, e.Since, e.Previous, e.Rewound = old.last, old.Since, old.Previous, old.Rewound
	return e
}

// querySchedule answers QuerySchedule.
func (t *tasks) querySchedule(q *Query, wall int64) Result {
	e := t.cron(q.Name, q.After)
	if e == nil {
		return Result{Code: NotFound}
	}
	return Result{Body: Encode(&CronAnswer{Last: e.last, Now: wall, CronRecord: e.CronRecord})}
}
