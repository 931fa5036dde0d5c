package command

import "github.com/clatter-go/clatter/internal/codec"

// ControlCron pauses or resumes a schedule, or asks the nodes that run it for a manual run. The
// task of a stored schedule is submitted at once, and is in IDs. The answer's Body is a CronAnswer.
// NotFound: there is no such schedule.
type ControlCron struct {
	Queue  string
	Name   string
	Action CronAction
}

func (m *ControlCron) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Name)
	k.Uint8((*uint8)(&m.Action))
}

// CronAction is what a ControlCron does.
type CronAction uint8

// The actions; stored in logs.
const (
	CronPause  CronAction = 1
	CronResume CronAction = 2
	CronRun    CronAction = 3
)

// CronRunWait is for how many ns a request for a manual run stands.
const CronRunWait = 7 * second

// NeverTicked is the CronStatus.Ticked of a new schedule.
const NeverTicked = -1

// CronStatus is what cluster version 3 adds to a schedule. Times are Unix ns by the leader's clock.
type CronStatus struct {
	Controlled uint64 // an ID that was minted for the last ControlCron
	Paused     bool
	Ticked     int64 // the last tick that was submitted; 0 if it precedes version 3
	Next       int64 // as last reported by a node that runs the schedule; 0 is none

	Requested int64  // the last request for a manual run
	Served    int64  // the last such request that was submitted
	Task      TaskID // of that run
	Duplicate bool   // Task is an earlier one that held the unique key
}

func (m *CronStatus) Fields(k *codec.Coder) {
	k.Uint64(&m.Controlled)
	k.Bool(&m.Paused)
	k.Int64(&m.Ticked)
	k.Int64(&m.Next)
	k.Int64(&m.Requested)
	k.Int64(&m.Served)
	k.Uint64((*uint64)(&m.Task))
	k.Bool(&m.Duplicate)
}

// RunPending reports whether a manual run may still be submitted at a wall time.
func (m *CronStatus) RunPending(wall int64) bool {
	return m.Requested != m.Served && max(wall-m.Requested, m.Requested-wall) < CronRunWait
}
