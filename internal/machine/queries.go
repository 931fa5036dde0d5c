package machine

import "strings"

// QueryKind says what a Query asks for.
type QueryKind uint8

// The queries, with the fields of Query that they need and what the answer carries. A Limit of 0
// is the most there is.
const (
	// QueryLock describes the name of a Space. Body is a LockInfo, N counts the waiters, Rev is
	// from where to watch on. NotFound: it was never used, or is forgotten; then no token that
	// it ever had is above Token. With a Limit, holders and waiters beyond it may be left out.
	QueryLock QueryKind = 1

	// QueryWait says what the Acquire Seq of Session for Name has become: OK with Token if it was
	// granted, Queued with its place in N, Cancelled, TooMany, NotFound if it was released or never
	// applied, NoSession. Of a place behind Limit it says that, since it takes a walk along the line.
	QueryWait QueryKind = 2

	// QuerySession asks for the SessionState of Session. It renews nothing.
	QuerySession QueryKind = 3

	// QuerySessions lists sessions by id, those after Session, Limit of them and 1000 at most.
	// Body is a SessionList.
	QuerySessions QueryKind = 4

	// QueryLocks lists the names of a Space that begin with Name and come after After, Limit of
	// them and 1000 at most: those held or waited for, and all elections. Body is a LockList.
	QueryLocks QueryKind = 5

	// QueryKey reads the key Name. Body is a KeyEntry, Rev that of the whole state, also if it is
	// NotFound.
	QueryKey QueryKind = 10

	// QueryScan reads the keys that begin with Name. Body is a page of KeyList, Limit entries and
	// 1 MiB at most. The next page is asked for with After and Rev of this one. Compacted: what
	// has changed since the page before is forgotten, so the reader begins again.
	QueryScan QueryKind = 11

	// QueryHistory reads what came after Rev of a Topic and Name. Body is an EventList, Limit events
	// and about 1 MiB at most; the answer's Rev is how far it is complete, N is 1 if more follows.
	// Compacted: some of it is forgotten, or Rev has not happened. Rev of the answer is the oldest
	// to go on from.
	QueryHistory QueryKind = 12

	// QueryChildren is as QueryScan, of what is directly below the directory Name, which ends with
	// a "/". For all keys further down there is one entry: their path up to its "/", without a
	// revision.
	QueryChildren QueryKind = 13

	// QueryCounter reads the counter Name. N is its value in two's complement, 0 if it was never
	// used.
	QueryCounter QueryKind = 20

	// QueryTask asks what became of the task N of the queue Name, or of any without one. Body is a
	// TaskResult; NotFound also once it is finished for longer than its queue keeps it.
	QueryTask QueryKind = 30

	// QueryStats counts the tasks of the queue Name. Body is a QueueStats. If N is 1, its
	// schedules may be left out.
	QueryStats QueryKind = 31

	// QueryClaims lists what Session has claimed of the queue Name. Body is an Assignment without
	// payloads and checkpoints.
	QueryClaims QueryKind = 32

	// QueryTasks lists the tasks of the queue Name that Filter names, from the id Seq on, Limit of
	// them. Body is a TaskList. With After it may leave out tasks that do not have that order key,
	// unique key or fair key, and if N is 1 it may leave out payloads and results.
	QueryTasks QueryKind = 33

	// QueryQueues lists the queues that begin with Name and come after After, Limit of them and
	// 1000 at most. Body is a QueueList. A build of level 1 answers Unknown.
	QueryQueues QueryKind = 34

	// QuerySummary describes everything in little. Body is a Summary, with Limit names and queues
	// of each kind and 100 at most.
	QuerySummary QueryKind = 40

	// QueryVersion reads the cluster version into N. A build of level 1 answers Unknown.
	QueryVersion QueryKind = 41

	// QuerySchedule reads the schedule After of the queue Name. Body is a CronAnswer. A build of
	// level 1 answers Unknown.
	QuerySchedule QueryKind = 60
)

// Query is a read of the state. It changes nothing and needs no session.
type Query struct {
	Kind    QueryKind
	Space   Space
	Session SessionID
	Seq     uint64
	Rev     Rev
	N       uint64
	Limit   uint64 // elements of the answer at most
	Name    string
	After   string // the last name of the page before
	Topic   Topic
	Filter  TaskFilter
}

func (m *Query) fields(k *coder) {
	k.u8((*uint8)(&m.Kind))
	k.u8((*uint8)(&m.Space))
	k.u64((*uint64)(&m.Session))
	k.u64(&m.Seq)
	k.u64((*uint64)(&m.Rev))
	k.u64(&m.N)
	k.u64(&m.Limit)
	k.str(&m.Name)
	k.str(&m.After)
	k.u8((*uint8)(&m.Topic))
	if k.reading || m.Kind == QueryTasks { // it is the last field: all other questions are shorter without it
		m.Filter.fields(k)
	}
}

// Topic is a kind of observable events that can be watched.
type Topic uint8

// The topics.
const (
	TopicKeys     Topic = 1 // EventPut, EventDelete by key prefix
	TopicElection Topic = 2 // EventLeader by exact name
	TopicTasks    Topic = 3 // EventTask by exact queue name; not kept as history
)

// Topic is that of the event; 0 if it is not observable.
func (e *Event) Topic() Topic {
	switch e.Kind {
	case EventPut, EventDelete:
		return TopicKeys
	case EventLeader:
		return TopicElection
	case EventTask:
		return TopicTasks
	}
	return 0
}

// Matches reports whether e belongs to the topic and its name.
func (t Topic) Matches(name string, e *Event) bool {
	if t == 0 || t != e.Topic() {
		return false
	}
	return e.Name == name || t == TopicKeys && strings.HasPrefix(e.Name, name)
}

// EndOf reports whether events, which begin with one below the prefix, have no other one of its
// transaction there: to who watches the prefix it is the last. What a transaction changes stands
// together.
func EndOf(prefix string, events []Event) bool {
	for i := range events {
		if i > 0 && strings.HasPrefix(events[i].Name, prefix) {
			return false
		}
		if events[i].Last {
			break
		}
	}
	return true
}

// Owner is who holds or waits.
type Owner struct {
	Node  string
	Label string
	Hold  HoldRef
	Token Token  // 0 while waiting
	Since int64  // the leader's wall clock, Unix ns: for people
	Value []byte // of a leader

	Permits uint64 // of a semaphore
	Shared  bool   // a reader
	Ending  bool   // it was told to let go
}

func (m *Owner) fields(k *coder) {
	k.str(&m.Node)
	k.str(&m.Label)
	m.Hold.fields(k)
	k.u64((*uint64)(&m.Token))
	k.i64(&m.Since)
	k.bytes(&m.Value)
	k.u64(&m.Permits)
	k.flag(&m.Shared)
	k.flag(&m.Ending)
}

// LockInfo is a lock, an election or a semaphore: who has it and who stands in line, in order.
type LockInfo struct {
	Name    string
	Last    Token // the last token given
	Holders []Owner
	Waiters []Owner
	Permits uint64 // of a semaphore, all together
	Delay   uint64 // ns for which the name stays taken at least; 0 without a lock delay
	Usage   Usage
	Held    uint64 // how many have it: Holders are the first of them
	Waiting uint64 // likewise of Waiters
	Free    uint64 // ns since the last holder let go; 0 while somebody has it
}

func (m *LockInfo) fields(k *coder) {
	k.str(&m.Name)
	k.u64((*uint64)(&m.Last))
	list(k, &m.Holders)
	list(k, &m.Waiters)
	k.u64(&m.Permits)
	k.u64(&m.Delay)
	m.Usage.fields(k)
	k.u64(&m.Held)
	k.u64(&m.Waiting)
	k.u64(&m.Free)
}

// LockList is a page of names, sorted.
type LockList struct {
	Locks []LockInfo
	More  bool
}

func (m *LockList) fields(k *coder) { list(k, &m.Locks); k.flag(&m.More) }

// LeaderInfo is the Body of EventLeader.
type LeaderInfo struct {
	Node   string
	Value  []byte
	Epoch  Token
	Vacant bool
}

func (m *LeaderInfo) fields(k *coder) {
	k.str(&m.Node)
	k.bytes(&m.Value)
	k.u64((*uint64)(&m.Epoch))
	k.flag(&m.Vacant)
}

// Edge of a wait graph: Waiter stands in line for Lock, which Holder has.
type Edge struct {
	Lock           string
	Waiter, Holder Owner
}

func (m *Edge) fields(k *coder) {
	k.str(&m.Lock)
	m.Waiter.fields(k)
	m.Holder.fields(k)
}

// Cycle is the Body of a Deadlock: each edge's holder waits in the next edge.
type Cycle struct{ Edges []Edge }

func (m *Cycle) fields(k *coder) { list(k, &m.Edges) }

// EventList is a stretch of history, in order.
type EventList struct{ Events []Event }

func (m *EventList) fields(k *coder) { list(k, &m.Events) }

// QueueStats counts the tasks of a queue by state.
type QueueStats struct {
	Ready, Scheduled, Running, Retry, Dead, Done uint64

	Waiting uint64 // for the end of others
	Paused  bool
	Oldest  uint64 // ns since the submit of the ready task that has waited the longest
	Workers []WorkerLoad

	Succeeded uint64 // ever: done or discarded
	Failed    uint64 // ever: dead or cancelled
	Crons     []CronState

	Settings    QueueSettings // in force; zero if there is no such queue
	Undecodable uint64        // ready tasks that a worker could not decode
}

// CronState is a schedule as it stands.
type CronState struct {
	Name     string
	Schedule string
	Last     int64 // the last tick taken, or when it was registered; Unix ns
}

func (m *CronState) fields(k *coder) { k.str(&m.Name); k.str(&m.Schedule); k.i64(&m.Last) }

// WorkerLoad is a session that works at a queue.
type WorkerLoad struct {
	Node    string
	Running uint64
	Want    uint64 // tasks that it is ready to be given
}

func (m *WorkerLoad) fields(k *coder) { k.str(&m.Node); k.u64(&m.Running); k.u64(&m.Want) }

// TaskList is a page of the tasks of a queue, in the order of their submits. Next is with
// which to go on; 0 is the end. A page may be empty although others follow.
type TaskList struct {
	Tasks []TaskInfo
	Next  TaskID
}

func (m *TaskList) fields(k *coder) { list(k, &m.Tasks); k.u64((*uint64)(&m.Next)) }

// TaskInfo is a task as it stands.
type TaskInfo struct {
	TaskResult
	Lost      uint64 // attempts that ended with their worker
	Crashes   uint64 // those of them that point at this task
	Claim     Token
	Priority  uint8
	OrderKey  string
	Unique    string
	Submitted int64  // by the leader's wall clock, Unix ns
	Payload   []byte // while it is not finished, or dead
	Own       Allowance
	Details   TaskDetails
}

func (m *TaskInfo) fields(k *coder) {
	m.TaskResult.fields(k)
	k.u64(&m.Lost)
	k.u64(&m.Crashes)
	k.u64((*uint64)(&m.Claim))
	k.u8(&m.Priority)
	k.str(&m.OrderKey)
	k.str(&m.Unique)
	k.i64(&m.Submitted)
	k.bytes(&m.Payload)
	m.Own.fields(k)
	nested(k, &m.Details)
}

func (m *QueueStats) fields(k *coder) {
	k.u64(&m.Ready)
	k.u64(&m.Scheduled)
	k.u64(&m.Running)
	k.u64(&m.Retry)
	k.u64(&m.Dead)
	k.u64(&m.Done)
	k.u64(&m.Waiting)
	k.flag(&m.Paused)
	k.u64(&m.Oldest)
	list(k, &m.Workers)
	k.u64(&m.Succeeded)
	k.u64(&m.Failed)
	list(k, &m.Crons)
	nested(k, &m.Settings)
	k.u64(&m.Undecodable)
}
