package command

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// Cron makes tasks of the ticks of a schedule, each tick once, whoever asks. Where there is no
// room for all, the first of them are taken, up to Last of the answer. With New and no
// ticks it registers the schedule; else it is NotFound unless that has been done, and no PutCron has followed.
// The answer's
// Body is a CronAnswer, also that of Conflict: a tick is not after the last one taken, by its
// instant or its local time, or is still to come by the leader's clock, the sender has not seen the
// latest registration, or the schedule is paused.
type Cron struct {
	Queue    string
	Name     string
	Schedule string // for people
	Ticks    []uint64
	Tasks    []TaskSpec // one for each tick
	Remove   bool
	New      bool
	CronRequest
}

func (m *Cron) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Name)
	k.String(&m.Schedule)
	codec.Uint64s(k, &m.Ticks)
	codec.List(k, &m.Tasks)
	k.Bool(&m.Remove)
	k.Bool(&m.New)
	if k.Has(version.Second) {
		m.CronRequest.Fields(k)
	}
}

// Problem says what is wrong with a command, whatever the state is. The ticks must be in order,
// because of those taken only the last is remembered.
func (c *Cron) Problem() string {
	if why := NameProblem(c.Queue); why != "" {
		return "queue " + why
	}
	if why := NameProblem(c.Name); why != "" {
		return "schedule " + why
	}
	if len(c.Schedule) > MaxOrderKey || len(c.Ticks) > MaxTicks || len(c.Ticks) != len(c.Tasks) {
		return "a schedule has a description of 256 bytes, and 1000 ticks with a task each, at most"
	}
	if len(c.Locals) > 0 && len(c.Locals) != len(c.Ticks) {
		return "either all ticks have a local time, or none"
	}
	for i := range c.Ticks {
		if i > 0 && c.Ticks[i] <= c.Ticks[i-1] || c.Ticks[i]>>63 != 0 { // the latter is before 1970 as a wall clock has it
			return "the ticks are not in order"
		}
	}
	return ""
}

// MaxTicks is how many ticks of a schedule one command may have.
const MaxTicks = 1000

// CronRequest has the fields of [Cron] that cluster version 2 and later ones added.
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

	// From version 3 on.
	Next   int64 // the sender's next tick; 0 is none
	Manual bool  // the one tick is CronStatus.Requested, and not a tick of the schedule

	LocalTicks // from version 10 on
}

func (m *CronRequest) Fields(k *codec.Coder) {
	m.CronDefinition.Fields(k)
	k.Uint64(&m.Seen)
	k.Uint64(&m.Expire)
	k.Bool(&m.Resume)
	k.Uint64(&m.Rank)
	k.Int64(&m.Since)
	k.Bool(&m.Rewind)
	if k.Has(version.Third) {
		k.Int64(&m.Next)
		k.Bool(&m.Manual)
	}
	if k.Has(version.WallClockTicks) {
		m.LocalTicks.Fields(k)
	}
}

// CronAnswer tells who runs a schedule what it needs to find the next tick, whatever its own
// clock shows.
type CronAnswer struct {
	Last int64 // the last tick taken, or when the schedule was registered; Unix ns as all here
	Now  int64 // the leader's wall clock
	IDs  []TaskID
	CronRecord
}

func (m *CronAnswer) Fields(k *codec.Coder) {
	k.Int64(&m.Last)
	k.Int64(&m.Now)
	codec.Uint64s(k, &m.IDs)
	if k.Has(version.Second) {
		m.CronRecord.Fields(k)
	}
}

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

	CronStatus // from version 3 on

	Progress LocalProgress // under the timing in force; from version 10 on
}

func (m *CronRecord) Fields(k *codec.Coder) {
	k.Uint64(&m.Born)
	k.Uint64(&m.Rev)
	k.Uint64(&m.Rank)
	m.CronDefinition.Fields(k)
	codec.List(k, &m.Runners)
	k.Int64(&m.Since)
	k.String(&m.Previous)
	k.Int64(&m.Rewound)
	if k.Has(version.Third) {
		k.ThirdReleaseElement(&m.CronStatus)
	}
	if k.Has(version.WallClockTicks) {
		m.Progress.Fields(k)
	}
}

// Stamp grows with every change that the nodes which run the schedule must notice.
func (m *CronRecord) Stamp() uint64 { return max(m.Rev, m.Controlled) }

// CronDefinition has digests that the nodes compute of the arguments of a schedule.
type CronDefinition struct {
	Timing  uint64 // of when the ticks are; 0 is unknown
	Options uint64 // of what becomes of them
}

func (m *CronDefinition) Fields(k *codec.Coder) { k.Uint64(&m.Timing); k.Uint64(&m.Options) }

// CronRunner is one start of a node.
type CronRunner struct {
	Node string
	Boot uint64
}

func (m *CronRunner) Fields(k *codec.Coder) { k.String(&m.Node); k.Uint64(&m.Boot) }

const (
	// MaxCronRunners is the number of runners that a schedule remembers.
	MaxCronRunners = 8

	// CronRewindAfter is how far the last tick must be ahead of the wall clock, in ns, before ticks
	// may be repeated. It is well above the skew between two leaders.
	CronRewindAfter = 300 * second
)

// CronState is a schedule as it stands.
type CronState struct {
	Name     string
	Schedule string
	Last     int64 // the last tick taken, or when it was registered; Unix ns

	Stamp   uint64 // see CronRecord.Stamp
	Overdue bool   // no node has dealt with a tick that is long past
	CronStatus

	LastRun TickRun // the newest run whose task has ended; from version 7 on

	FairKey string // of a stored schedule's task; from version 9 on
}

func (m *CronState) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.String(&m.Schedule)
	k.Int64(&m.Last)
	if k.Has(version.Third) {
		k.Uint64(&m.Stamp)
		k.Bool(&m.Overdue)
		k.Element(&m.CronStatus)
	}
	if k.Has(version.Seventh) {
		k.Element(&m.LastRun)
	}
	if k.Has(version.StoredSchedules) {
		k.String(&m.FairKey)
	}
}
