package machine

import (
	"math"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/tasktable"
)

// SagaPrefix begins the keys and the queues of package saga.
const SagaPrefix = "clatter.saga/"

// ExpiryHorizon is the time within which a record must expire for [Occupancy] to count it as expiring.
const ExpiryHorizon = time.Hour

const (
	occupancyPage = 4096     // keys that one call of AddKeyOccupancy visits
	largestRun    = 80 << 10 // about the memory of a saga's run with the largest state
)

var unescapeSaga = strings.NewReplacer("%25", "%", "%2F", "/")

// QueueOccupancy is a queue's part of an [Occupancy].
type QueueOccupancy = tasktable.QueueOccupancy

// Occupancy estimates what holds the memory of a full cluster, in bytes. It is only for observers: no rule depends on it.
type Occupancy struct {
	Limit, Stored  int64
	Excess         int64 // what must be freed before tasks of any size are admitted
	RefusesSteps   bool  // a saga may be unable to record a step
	RefusesFanOuts bool  // handlers may be unable to add to a backlog, so producers are far from it

	Queues             map[string]QueueOccupancy
	Runs, FinishedRuns map[string]int64 // by saga
	Windows            map[string]int64 // by queue, the unique keys of finished tasks
	Keys               int64            // all other keys
	OnceResults        int64            // the part of Keys that package once has stored
	CallResults        int64            // the results of calls with a OnceKey or a request ID

	// These describe the records that end within ExpiryHorizon.
	Expiring      int64   // the keys and finished runs
	EndingWindows int64   // the unique keys, estimated from a sample
	ByteSeconds   float64 // the bytes of each such record times the seconds that it has left

	Clock time.Duration // cluster time
}

// addExpiring adds a record to sum, which is a field of o, if it ends soon.
func (o *Occupancy) addExpiring(sum *int64, bytes int64, left time.Duration) {
	if left <= ExpiryHorizon {
		*sum += bytes
		o.ByteSeconds += float64(bytes) * left.Seconds()
	}
}

// Occupancy returns nil, in constant time, unless the cluster is full. [Machine.AddKeyOccupancy] completes the result.
func (m *Machine) Occupancy() *Occupancy {
	if !m.memoryExhausted() {
		return nil
	}

	used := m.sharedMemory()
	o := &Occupancy{
		Limit: int64(m.limit.Memory), Stored: int64(m.storedMemory()),
		Excess:         int64(used + table.Allocated(command.MaxTxnBytes) - m.memoryFor(command.BacklogShare, command.NoHeadroom)),
		RefusesSteps:   used+largestRun > m.memoryFor(command.DataShare, command.WorkHeadroom),
		RefusesFanOuts: used+command.MaxTxnBytes > m.memoryFor(command.BacklogShare, command.WorkHeadroom),
		Queues:         m.tasks.Occupancy(m.clock, m.wall),
		Runs:           map[string]int64{}, FinishedRuns: map[string]int64{},
		CallResults: m.callResultMemory(),
		Clock:       time.Duration(m.clock),
	}
	o.Windows = m.tasks.WindowOccupancy(m.now(), func(bytes int64, left time.Duration) {
		o.addExpiring(&o.EndingWindows, bytes, left)
	})
	return o
}

func (m *Machine) callResultMemory() int64 {
	keys, requests := &m.onceKeys.Keys, &m.onceKeys.Requests
	return int64(table.Allocated(keys.Bytes()+requests.Bytes()) + uint64(keys.Len()+requests.Len())*onceMemory + m.onceKeys.Window.Memory())
}

// AddKeyOccupancy adds one page of keys to o, so that entries can be applied between the pages. It
// returns the key that begins the next page, or "" after the last.
func (m *Machine) AddKeyOccupancy(o *Occupancy, from string) (next string) {
	visited := 0
	for r := range m.keys.byName.From(0, from) {
		if visited == occupancyPage {
			return strings.Clone(r.Key)
		}
		visited++

		size := int64(table.Allocated(recordSize(r)) + keyMemory)
		if r.Due != 0 {
			o.addExpiring(&o.Expiring, size, time.Duration(min(r.Left(m.clock, m.now()), math.MaxInt64)))
		}
		if strings.HasPrefix(r.Key, command.OncePrefix) {
			o.OnceResults += size
		}

		rest, ofSaga := strings.CutPrefix(r.Key, SagaPrefix)
		if !ofSaga {
			o.Keys += size
			continue
		}
		runs := o.Runs
		if r.Due != 0 {
			runs = o.FinishedRuns
		}
		name, _, _ := strings.Cut(rest, "/")
		runs[strings.Clone(unescapeSaga.Replace(name))] += size
	}
	return ""
}
