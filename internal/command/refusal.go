package command

import (
	"bytes"
	"fmt"
	"strings"
)

// BoundID says which field of [Bounds] has caused a refusal.
type BoundID uint8

// The bounds that refuse commands, named as their fields. The numbers travel and are stored in
// snapshots, so none is ever reused.
const (
	NoBound BoundID = 0 // no refusal, or one by a limit that is not among the Bounds

	BoundMemory       BoundID = 1
	BoundSessions     BoundID = 2
	BoundOutstanding  BoundID = 3
	BoundAnswers      BoundID = 4
	BoundAllAnswers   BoundID = 5
	BoundWaiters      BoundID = 6
	BoundRequests     BoundID = 7
	BoundRequestBytes BoundID = 8
	BoundFences       BoundID = 9
	BoundRuns         BoundID = 10
	BoundKeys         BoundID = 11
	BoundKeyBytes     BoundID = 12
	BoundDirs         BoundID = 13
	BoundCounters     BoundID = 14
	BoundBlocks       BoundID = 15
	BoundLimiters     BoundID = 16
	BoundBuckets      BoundID = 17
	BoundQueues       BoundID = 18
	BoundPending      BoundID = 19
	BoundLedger       BoundID = 20
	BoundUniques      BoundID = 21
	BoundWorkers      BoundID = 22
	BoundCrons        BoundID = 23
	BoundBackup       BoundID = 24

	// Shares of other limits, from version.DeadShares on. They have no field and no name.
	BoundKeyDead    BoundID = 25 // the dead tasks of one fair key, or those of a queue that have no key
	BoundQueueDead  BoundID = 26 // those of a queue with many failing keys
	BoundKeyBacklog BoundID = 27 // the part of the default MaxReady that one fair key may take
)

// Name returns the public name of the bound, or "" if there is none that this build knows.
func (id BoundID) Name() string {
	for _, b := range new(Bounds).Named() {
		if b.ID == id && id != NoBound {
			return b.Name
		}
	}
	return ""
}

// RefusedBy returns the bound that a Full or WindowFull answer has reached, at any cluster version.
func (r Result) RefusedBy() BoundID {
	if r.Bound == NoBound && r.Code.exhausted() {
		return boundsBeforeVersion3[string(r.Body)]
	}
	return r.Bound
}

// ConcernsOneKey reports whether a submit was refused for what one fair key holds, so that the tasks of other keys may
// still be accepted. The tasks without a key count as one key.
func (r Result) ConcernsOneKey() bool {
	if r.Code != Full {
		return false
	}
	return r.Bound == BoundKeyDead || bytes.HasPrefix(r.Body, []byte(KeyFullText)) || bytes.HasPrefix(r.Body, []byte(KeyBytesText))
}

func (c Code) exhausted() bool { return c == Full || c == WindowFull }

// Exhausted says what a Full or WindowFull answer has run out of, and which limit to raise if there
// is one. It names no other caller's queue or key. The text comes from a peer: escape it for display.
func (r Result) Exhausted() string {
	what, id := withoutOwners(string(r.Body)), r.RefusedBy()
	name := id.Name()
	if name == "" || what == "" {
		return what
	}
	if id == BoundFences { // its hashed text says that fences cannot be deleted, which they now can
		what = "resources at fences"
	}
	return fmt.Sprintf("%s (limit %q; raise it with Admin.SetLimit)", what, name)
}

// withoutOwners replaces the advice that ends some refusals of cluster version 9, which names the queue and the fair
// key with the most dead tasks. Those may be another tenant's.
func withoutOwners(what string) string {
	const advice = "; dead tasks count too"
	limit, _, found := strings.Cut(what, advice+`, and queue "`)
	if !found {
		return what
	}
	return limit + advice + ": find them with 'clatter doctor', and free them with " +
		"'clatter tasks redrive QUEUE --all' or 'clatter tasks purge QUEUE --all'"
}

// boundsBeforeVersion3 decodes the refusals of cluster versions 1 and 2, which have only a text.
// Those versions are closed, so it never changes.
var boundsBeforeVersion3 = map[string]BoundID{
	"bytes of state may be stored before calls of this kind are refused; delete data to make room": BoundMemory,
	"bytes of memory, and the backup needs more":                                                   BoundMemory,
	"sessions": BoundSessions,
	"answers of the session are not acknowledged":           BoundOutstanding,
	"bytes of answers of the session are not acknowledged":  BoundAnswers,
	"bytes of answers of all sessions are not acknowledged": BoundAllAnswers,
	"waiters of one name":                                   BoundWaiters,
	"runs at one fence":                                     BoundWaiters,
	"holds and waits of locks and elections":                BoundRequests,
	"bytes of labels and values of locks and elections":     BoundRequestBytes,
	"resources at fences, which are never forgotten":        BoundFences,
	"runs at fences":                                        BoundRuns,
	"keys":                                                  BoundKeys,
	"bytes of keys and values":                              BoundKeyBytes,
	"directories with numbered keys":                        BoundDirs,
	"counters that are not 0":                               BoundCounters,
	"names of id blocks":                                    BoundBlocks,
	"names of limiters":                                     BoundLimiters,
	"keys of limiters in use, and leases of them":           BoundBuckets,
	"queues":                                  BoundQueues,
	"bytes of unfinished tasks of the queue":  BoundPending,
	"bytes of unfinished tasks of all queues": BoundLedger,
	"unique keys of all queues":               BoundUniques,
	"sessions that work at queues":            BoundWorkers,
	"sessions that configure queues":          BoundWorkers,
	"schedules of all queues":                 BoundCrons,
	"bytes of a backup":                       BoundBackup,
}
