package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

func TestARefusalCarriesItsBoundFromVersion3On(t *testing.T) {
	for name, filler := range map[string]string{
		"memory_bytes": "large_keys", "sessions": "sessions", "holds": "locks", "hold_bytes": "locks", "fences": "fences",
		"keys": "small_keys", "key_bytes": "small_keys", "counters": "counters", "id_counters": "id_counters",
		"limiters": "limiters", "limiter_buckets": "buckets", "queues": "queues", "queue_pending_bytes": "tasks",
		"pending_bytes": "tasks", "unique_keys": "keyed_tasks", "workers": "workers", "schedules": "schedules",
		"answer_bytes": "counters",
	} {
		t.Run(name, func(t *testing.T) {
			var limits command.Bounds
			for _, b := range limits.Named() {
				if b.Name == name {
					*b.Max = 3
				}
			}
			refusals := map[uint64]command.Result{}
			for _, v := range []uint64{version.Second, version.Third} {
				c := newBulk(t, limits)
				c.do(0, command.OpVersion, &command.SetVersion{To: v})
				var received command.Result
				require.NoError(t, command.Decode(command.Encode(new(c.fill(filler))), &received))
				require.Equal(t, name, received.RefusedBy().Name())
				refusals[v] = received
			}
			older, newer := refusals[version.Second], refusals[version.Third]
			require.Equal(t, command.NoBound, older.Bound)
			require.Equal(t, append(command.Encode(&older), byte(newer.Bound)), command.Encode(&newer))

			newer.Body = []byte("other words")
			require.Contains(t, newer.Exhausted(), `(limit "`+name+`"`)
		})
	}
}

func TestAStoredRefusalIsTheSameOnEveryReplica(t *testing.T) {
	for v, want := range map[uint64]command.BoundID{version.Second: command.NoBound, version.Third: command.BoundCounters} {
		r := newTimedRig(t, v)
		r.do(command.OpBounds, &command.Bounds{Counters: 1})
		r.do(command.OpAdd, &command.Add{Name: "a", Delta: 1})
		refused := r.do(command.OpAdd, &command.Add{Name: "b", Delta: 1})
		require.Equal(t, table.Full(want, "counters that are not 0", 1), refused)

		r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.Third})
		r.seq-- // a copy, which the rig also applies to a replica that starts from a snapshot
		require.Equal(t, refused, r.do(command.OpAdd, &command.Add{Name: "b", Delta: 1}))
	}
}

func TestTheRefusedSubmitOfATransactionCarriesItsBoundFromVersion3On(t *testing.T) {
	for v, want := range map[uint64]command.BoundID{version.Second: command.NoBound, version.Third: command.BoundPending} {
		r := newTimedRig(t, v)
		r.do(command.OpBounds, &command.Bounds{Pending: 1})
		outer := r.do(command.OpTxn, &command.Txn{Submits: []command.Submit{{Queue: "q", Tasks: []command.TaskSpec{{Payload: tableValue}}}}})
		require.Equal(t, command.Refused, outer.Code)
		var inner command.Result
		require.NoError(t, command.Decode(outer.Body, &inner))
		require.Equal(t, want, inner.Bound)
		require.Equal(t, command.BoundPending, inner.RefusedBy())
	}
}
