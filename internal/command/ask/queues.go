package ask

import (
	"github.com/clatter-go/clatter/internal/command"
)

// QueueStats describes a queue with its registered schedules.
func QueueStats(queue string) Query[command.QueueStats] {
	return answeredBy[command.QueueStats](command.Query{Kind: command.QueryStats, Name: queue})
}

// QueueCounts is [QueueStats] without the schedules, which may be thousands.
func QueueCounts(queue string) Query[command.QueueStats] {
	return answeredBy[command.QueueStats](command.Query{Kind: command.QueryStats, Name: queue, N: 1})
}

// Queues lists a page of the queues with a prefix. A limit of 0 is the largest page.
func Queues(prefix, after string, limit uint64) Query[command.QueueList] {
	q := command.Query{Kind: command.QueryQueues, Name: prefix, After: after, Limit: limit}
	return answeredBy[command.QueueList](q)
}

// AllQueues is [Queues] for a caller that may read the [Summary].
func AllQueues(after string) Query[command.QueueList] {
	return answeredBy[command.QueueList](command.Query{Kind: command.QueryAllQueues, After: after})
}

// Task reads what has become of a task.
func Task(queue string, id command.TaskID) Query[command.TaskResult] {
	return answeredBy[command.TaskResult](command.Query{Kind: command.QueryTask, Name: queue, N: uint64(id)})
}

// TaskSearch selects a page of tasks.
type TaskSearch struct {
	Queue    string
	Key      string // an order key, a unique key or a fair key
	Filter   command.TaskFilter
	From     command.TaskID
	Limit    uint64
	Newest   bool // the newest first
	Payloads bool // with payloads and results
}

// Tasks lists the tasks that s selects.
func Tasks(s TaskSearch) Query[command.TaskList] {
	q := command.Query{Kind: command.QueryTasks, Name: s.Queue, After: s.Key, Filter: s.Filter, Seq: uint64(s.From), Limit: s.Limit}
	if s.Newest {
		q.Kind = command.QueryNewestTasks
	}
	if !s.Payloads {
		q.N = 1
	}
	return answeredBy[command.TaskList](q)
}

// Ends lists the tasks that ended after a revision, and not after upTo unless that is 0.
func Ends(queue string, after, upTo command.Rev, states uint64, hints []command.TaskID) Query[command.EndList] {
	filter := command.TaskFilter{States: states, IDs: hints}
	q := command.Query{Kind: command.QueryEnds, Name: queue, Rev: after, N: uint64(upTo), Filter: filter}
	return answeredBy[command.EndList](q)
}

// Claims lists what a session has claimed of a queue, without payloads and checkpoints.
func Claims(queue string, s command.SessionID) Query[command.Assignment] {
	return answeredBy[command.Assignment](command.Query{Kind: command.QueryClaims, Name: queue, Session: s})
}

// FairKey describes one fair key.
func FairKey(queue, key string) Query[command.FairKeyStats] {
	return answeredBy[command.FairKeyStats](command.Query{Kind: command.QueryFairKey, Name: queue, After: key})
}

// FairKeys lists the largest fair keys.
func FairKeys(queue string) Query[command.FairKeyList] {
	return answeredBy[command.FairKeyList](command.Query{Kind: command.QueryFairKeys, Name: queue})
}

// Schedule reads a registered schedule.
func Schedule(queue, name string) Query[command.CronAnswer] {
	return answeredBy[command.CronAnswer](command.Query{Kind: command.QuerySchedule, Name: queue, After: name})
}

// ScheduleStamp reads the highest [command.CronRecord] Stamp in the cluster. The caller must be allowed to read the queue.
func ScheduleStamp(queue string) Query[uint64] {
	return converted(Schedule(queue, "").Raw, onlyOK, number[uint64])
}

// Runners is [Schedule] with only the runners that have lately renewed a session.
func Runners(queue, name string) Query[command.CronAnswer] {
	return answeredBy[command.CronAnswer](command.Query{Kind: command.QueryRunners, Name: queue, After: name})
}

// Runs reads the last runs of a schedule.
func Runs(queue, name string) Query[command.CronRuns] {
	return answeredBy[command.CronRuns](command.Query{Kind: command.QueryCronRuns, Name: queue, After: name})
}

// StoredSchedules lists a page of the stored schedules.
func StoredSchedules(queue, after string) Query[command.CronList] {
	return answeredBy[command.CronList](command.Query{Kind: command.QueryStoredCrons, Name: queue, After: after})
}

// StoredScheduleFrom lists the first stored schedule that has this name or a later one.
func StoredScheduleFrom(queue, name string) Query[command.CronList] {
	q := command.Query{Kind: command.QueryStoredCrons, Name: queue, After: name, N: 1, Limit: 1}
	return answeredBy[command.CronList](q)
}
