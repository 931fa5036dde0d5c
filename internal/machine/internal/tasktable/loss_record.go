package tasktable

import (
	"cmp"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// lossRecord describes the workers that a task has lost in a row, beyond the count of those that were charged to it.
type lossRecord struct {
	Absences  []*absence
	Since     uint64 // cluster time of the last claim, loss or end of a long probation
	Longest   uint64 // ns from claim to loss, of all attempts but the first
	Uncharged bool   // the first loss was shared, so the count does not include it
	Ambiguous bool   // its last probation ran beside another task that had lost a worker
	Shared    bool   // at least one loss was shared
	Excused   bool   // another task was found to crash workers
	SparedTo  uint8  // see probation.SparedTo; from version 6 on
}

// Fields codes it for a snapshot.
func (l *lossRecord) Fields(k *codec.Coder) {
	k.ClusterTime(&l.Since)
	k.Uint64(&l.Longest)
	k.Bool(&l.Uncharged)
	k.Bool(&l.Ambiguous)
	k.Bool(&l.Shared)
	k.Bool(&l.Excused)
	if k.Has(version.Sixth) {
		k.Uint8(&l.SparedTo)
	}

	for i, n := 0, k.Count(len(l.Absences)); i < n && k.Err == nil; i++ {
		if k.Reading {
			l.Absences = append(l.Absences, &absence{})
		}
		b := l.Absences[i]
		k.String(&b.Node)
		k.Uint64(&b.Boot)
		k.Uint64((*uint64)(&b.Claim))
	}
}

// size returns about the bytes of l, which may be nil.
func (l *lossRecord) size() int {
	if l == nil {
		return 0
	}

	n := 48
	for _, b := range l.Absences {
		n += 64 + len(b.Node)
	}
	return n
}

// absence is a loss that may turn out to be an outage.
type absence struct {
	Node  string
	Boot  uint64
	Claim command.Token
	Task  command.TaskID // set by absences.Add

	place int // in absences
}

// Less is for [table.Heap].
func (b *absence) Less(o *absence) bool {
	return cmp.Or(cmp.Compare(b.Boot, o.Boot), cmp.Compare(b.Claim, o.Claim)) < 0
}

// SetIndex is for [table.Heap].
func (b *absence) SetIndex(i int) { b.place = i }

// absences has the absences of all tasks by node, the earliest boot first.
type absences map[string]table.Heap[*absence]

// Add indexes an absence of a task.
func (all absences) Add(task command.TaskID, b *absence) {
	b.Task = task
	ofNode := all[b.Node]
	ofNode.Push(b)
	all[b.Node] = ofNode
}

// Remove undoes Add.
func (all absences) Remove(b *absence) {
	ofNode := all[b.Node]
	ofNode.Remove(b.place)
	all[b.Node] = ofNode
	if len(ofNode) == 0 {
		delete(all, b.Node)
	}
}
