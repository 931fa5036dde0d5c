package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestDeletingANameVoidsItsOnceKeysFromVersion3On(t *testing.T) {
	const latch = command.LatchPrefix + "x/left"
	put := func(key string) command.Message {
		return &command.Txn{Checks: []command.Check{{Key: key}}, Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key}}}
	}
	remove := func(key string) command.Message {
		return &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: key}}}
	}
	take := &command.Take{Name: "x", Limit: command.Limit{Tokens: 1, Span: second, Burst: 9}, N: 1}
	names := []struct {
		useOp, deleteOp command.Op
		use, delete     command.Message
		voids           bool
	}{
		{command.OpAdd, command.OpDelete, &command.Add{Name: "x", Delta: 1}, &command.Delete{Kind: command.RecordCounter, Name: "x"}, true},
		{command.OpTake, command.OpDelete, take, &command.Delete{Kind: command.RecordLimiter, Name: "x"}, true},
		{command.OpSubmit, command.OpDeleteQueue, &command.Submit{Queue: "x", Tasks: []command.TaskSpec{{}}}, &command.DeleteQueue{Queue: "x", Force: true}, true},
		{command.OpTxn, command.OpTxn, put(latch), remove(latch), true},
		{command.OpTxn, command.OpTxn, put("x"), remove("x"), false},
	}
	for _, v := range []uint64{version.Second, version.Third} {
		r := newTimedRig(t, v)
		useAll := func() (executed []int) {
			for i, n := range names {
				r.seq++
				cmd := command.Cmd{Session: r.session, Seq: r.seq, Floor: r.seq, Op: n.useOp, Once: command.OnceKey{Key: fmt.Sprint(i)}}
				before := r.m.onceKeys.Keys.Stored(cmd.Once.Key)
				require.Equal(t, command.OK, r.apply(cmd, n.use).Code)
				if r.m.onceKeys.Keys.Stored(cmd.Once.Key) != before {
					executed = append(executed, i)
				}
			}
			return executed
		}
		require.Len(t, useAll(), len(names))
		r.pass(40 * time.Minute)
		for i, n := range names {
			require.Equal(t, command.OK, r.do(n.deleteOp, n.delete).Code)
			var want []int
			if n.voids && v >= version.Third {
				want = []int{i}
			}
			require.Equal(t, want, useAll())
		}
		if r.pass(40 * time.Minute); v >= version.Third {
			require.Equal(t, []int{4}, useAll(), "the expiry of a void result leaves its successor")
		}
	}
}
