package machine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func writePart(op command.KeyOp, checks ...command.Check) command.Part {
	return command.Part{Body: command.Encode(&command.Txn{Checks: checks, Ops: []command.KeyOp{op}})}
}

func putPart(key string, size int) command.Part {
	return writePart(command.KeyOp{Kind: command.KeyPut, Key: key, Value: make([]byte, size)})
}

// txnBatch applies an OpTxnBatch, and returns the results of its parts.
func (r *timedRig) txnBatch(parts ...command.Part) []command.Result {
	r.t.Helper()
	res := r.do(command.OpTxnBatch, &command.Batch{Parts: parts})
	require.Equal(r.t, command.OK, res.Code)

	var answer command.BatchAnswer
	require.NoError(r.t, command.Decode(res.Body, &answer))
	require.Len(r.t, answer.Results, len(parts))
	return answer.Results
}

func TestABatchOfTransactionsNeedsItsVersion(t *testing.T) {
	r := newTimedRig(t, version.JoinedPuts-1)
	require.Equal(t, command.Unknown, r.do(command.OpTxnBatch, &command.Batch{Parts: []command.Part{putPart("a", 1)}}).Code)
	require.Zero(t, r.m.keys.revision("a"))
}

func TestEachPartDoesWhatItsTransactionWouldDoAlone(t *testing.T) {
	compareWithSingles(t, command.Bounds{}, command.OK)
	compareWithSingles(t, command.Bounds{Memory: 1 << 20}, command.Full)
	compareWithSingles(t, command.Bounds{KeyBytes: 600 << 10}, command.Full)
}

// compareWithSingles applies the same writes as a batch and one by one. tooMuch is the code of the second large value.
func compareWithSingles(t *testing.T, bounds command.Bounds, tooMuch command.Code) {
	t.Helper()
	named := writePart(command.KeyOp{Kind: command.KeyAppend, Key: "log/"})
	named.Once = command.OnceKey{Key: "once", Digest: []byte("d")}
	other := putPart("other", 1)
	other.Once = command.OnceKey{Key: "once", Digest: []byte("e")}

	steps := []struct {
		part command.Part
		want command.Code
	}{
		{putPart("a", 1), command.OK},
		{writePart(command.KeyOp{Kind: command.KeyPut, Key: "a"}, command.Check{Key: "a"}), command.Conflict},
		{putPart("", 1), command.Invalid},
		{command.Part{Body: []byte{200}}, command.Invalid},
		{putPart("large", 400<<10), command.OK},
		{putPart("too much", 400<<10), tooMuch},
		{writePart(command.KeyOp{Kind: command.KeyPut, Key: "b", Session: 99}), command.NoSession},
		{writePart(command.KeyOp{Kind: command.KeyUpdate, Key: "b", TTL: second}), command.OK},
		{writePart(command.KeyOp{Kind: command.KeyTouch, Key: "b", TTL: 2 * second}), command.OK},
		{writePart(command.KeyOp{Kind: command.KeyPut, Key: "a", WantOld: true}), command.OK},
		{writePart(command.KeyOp{Kind: command.KeyDelete, Key: "missing"}), command.OK},
		{writePart(command.KeyOp{Kind: command.KeyDelete, Key: "a"}), command.OK},
		{named, command.OK},
		{named, command.OK},
		{other, command.KeyTaken},
		{putPart("b", 300), command.OK},
	}
	joined, alone := newTimedRig(t, version.JoinedPuts), newTimedRig(t, version.JoinedPuts)
	var parts []command.Part
	for _, step := range steps {
		parts = append(parts, step.part)
	}
	joined.do(command.OpBounds, &bounds)
	alone.do(command.OpBounds, &bounds)
	results := joined.txnBatch(parts...)

	var events []command.Event
	for i, step := range steps {
		alone.seq++
		c := command.Cmd{Session: alone.session, Seq: alone.seq, Floor: alone.seq, Op: command.OpTxn, Body: step.part.Body, Once: step.part.Once}
		out, err := alone.m.Apply(alone.m.applied+1, alone.term, command.AppendEntry(nil, command.Stamp{Clock: alone.clock, Wall: alone.wall}, [][]byte{c.Encode()}))
		require.NoError(t, err)
		events = append(events, out.Events...)

		got, want := results[i], out.Answers[0].Result
		require.Equal(t, step.want, got.Code, "part %d", i)
		if got.Code == command.OK {
			var txn command.Txn
			require.NoError(t, command.Decode(step.part.Body, &txn))
			require.Equal(t, txn.RevisionSuffices(), len(got.Body) == 0, "part %d", i)
			for _, res := range []*command.Result{&got, &want} {
				answer, err := txn.Answer(res)
				require.NoError(t, err)
				res.Body = command.Encode(&answer)
			}
		}
		require.Equal(t, want, got, "part %d", i)
	}
	require.Equal(t, events, joined.last.Events)
}

func TestOnlyOneCopyOfABatchDecidesWhichPartsAreApplied(t *testing.T) {
	r := newTimedRig(t, version.JoinedPuts)
	first := r.txnBatch(putPart("a", 1), command.OmittedPart())
	require.False(t, first[0].Omitted())
	require.True(t, first[1].Omitted())

	r.seq--
	require.Equal(t, first, r.txnBatch(command.OmittedPart(), putPart("b", 1)))
	require.Zero(t, r.m.keys.revision("b"))
}

func TestPartsBehindLargeResultsAreOmitted(t *testing.T) {
	r := newTimedRig(t, version.JoinedPuts)
	swap := writePart(command.KeyOp{Kind: command.KeyPut, Key: "a", Value: make([]byte, command.MaxTxnBatchAnswer), WantOld: true})
	results := r.txnBatch(append(slices.Repeat([]command.Part{swap}, 2), putPart("b", 1))...)

	require.Equal(t, command.OK, results[1].Code)
	require.True(t, results[2].Omitted())
	require.Zero(t, r.m.keys.revision("b"))
}

func TestADeleteInABatchReleasesGatedTasks(t *testing.T) {
	r := newTimedRig(t, version.JoinedPuts)
	gate := &command.Txn{
		Ops:     []command.KeyOp{{Kind: command.KeyPut, Key: "gate"}},
		Submits: []command.Submit{{Queue: "q", Tasks: []command.TaskSpec{{Gated: true}}}},
	}
	require.Equal(t, command.OK, r.do(command.OpTxn, gate).Code)
	id := listTasks(t, r.m)[0].ID
	require.NotEqual(t, "ready", r.state(id))

	r.txnBatch(putPart("a", 1), writePart(command.KeyOp{Kind: command.KeyDelete, Key: "gate"}))
	require.Equal(t, "ready", r.state(id))
}
