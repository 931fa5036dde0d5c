package command

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// CatchUp says which missed ticks become tasks. The values are those of workqueue.CatchUp.
type CatchUp uint8

// The values are stored in logs and snapshots.
const (
	RunOnce CatchUp = iota
	SkipMissed
	RunAll
)

// MaxStoredPayload is the limit on the payload of a stored schedule.
const MaxStoredPayload = 64 << 10

// CronTemplate is what a stored schedule makes of its ticks.
type CronTemplate struct {
	Task    TaskSpec
	CatchUp CatchUp
	Expire  uint64 // ns after its tick from which a task is not started; 0 is never
}

// Fields codes the template.
func (m *CronTemplate) Fields(k *codec.Coder) {
	k.Element(&m.Task)
	k.Uint8((*uint8)(&m.CatchUp))
	k.Uint64(&m.Expire)
}

// PutCron creates or replaces a stored schedule, which the leader ticks with [TickCrons].
type PutCron struct {
	Queue    string
	Name     string
	Schedule string // the description from which the leader computes the ticks
	Timing   uint64 // see CronDefinition
	CronTemplate
}

// Fields codes the command.
func (m *PutCron) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Name)
	k.String(&m.Schedule)
	k.Uint64(&m.Timing)
	m.CronTemplate.Fields(k)
}

// Problem says what is wrong with the command, whatever the state is.
func (m *PutCron) Problem() string {
	if why := (&Cron{Queue: m.Queue, Name: m.Name, Schedule: m.Schedule}).Problem(); why != "" {
		return why
	}

	task := &m.Task
	timed := task.Delay != 0 || task.Deadline != 0 || task.Debounce != (Debounce{})
	tied := len(task.After) > 0 || task.Grouping != (Grouping{}) || task.Gated || task.Carry != ""
	switch {
	case len(task.Payload) > MaxStoredPayload:
		return fmt.Sprintf("the payload of a stored schedule has at most %d bytes, not %d", MaxStoredPayload, len(task.Payload))
	case m.CatchUp > RunAll:
		return "unknown rule for missed ticks"
	case timed || tied:
		return "the task of a stored schedule has no delay, deadline, debounce, predecessor, group, gate or carry"
	}
	return (&Submit{Queue: m.Queue, Tasks: []TaskSpec{*task}}).Problem()
}

// TickCrons is the leader's decision on some stored schedules that are due. The answer's Body is a TickRefusals.
type TickCrons struct{ Crons []CronTicks }

// Fields codes the command.
func (m *TickCrons) Fields(k *codec.Coder) { codec.List(k, &m.Crons) }

// CronTicks is the part of [TickCrons] for one schedule. It is ignored unless Stamp and Last are still those of the
// schedule, so neither a copy nor the proposal of another leader repeats a tick.
type CronTicks struct {
	Queue string
	Name  string
	Stamp uint64 // see CronRecord.Stamp
	Last  int64

	Ticks []uint64 // that become tasks, the oldest first; there may be none
	Next  int64    // the tick that follows them; 0 is none

	// Each of these replaces Ticks and Next.
	Rewind     bool // see CronRequest.Rewind
	Unreadable bool // the leader cannot parse the description, so the schedule waits like one that is refused

	LocalTicks // from version 10 on
}

// Fields codes the part.
func (m *CronTicks) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Name)
	k.Uint64(&m.Stamp)
	k.Int64(&m.Last)
	codec.Uint64s(k, &m.Ticks)
	k.Int64(&m.Next)
	k.Bool(&m.Rewind)
	k.Bool(&m.Unreadable)
	if k.Has(version.WallClockTicks) {
		m.LocalTicks.Fields(k)
	}
}

// TickRefusals has the first refusal of each queue in a [TickCrons].
type TickRefusals struct{ Refusals []TickRefusal }

// Fields codes the answer.
func (m *TickRefusals) Fields(k *codec.Coder) { codec.List(k, &m.Refusals) }

// TickRefusal says why the ticks of a schedule made no tasks.
type TickRefusal struct {
	Queue  string
	Name   string
	Result Result
}

// Fields codes the refusal.
func (m *TickRefusal) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Name)
	m.Result.Fields(k)
}

// CronList is a page of stored schedules, by name.
type CronList struct {
	Crons []CronState
	After string // where the next page begins; "" if this is the last one
}

// Fields codes the page.
func (m *CronList) Fields(k *codec.Coder) {
	codec.List(k, &m.Crons)
	k.String(&m.After)
}

// DueCron is what the leader needs to know of a stored schedule to make its [CronTicks]. It is never encoded.
type DueCron struct {
	Queue, Name        string
	Schedule, Previous string
	Stamp              uint64
	Last, Since        int64
	Rewound            int64
	Progress           LocalProgress
	CatchUp            CatchUp
	Expire             uint64
	PayloadBytes       int
}
