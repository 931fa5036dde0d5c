package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestNamesComeAndGoAndNumbersNeverGoBack(t *testing.T) {
	b := newUpgraded(t)
	b.send(command.OpBounds, &command.Bounds{Counters: 1, Blocks: 1, Dirs: 1, Limiters: 1, Buckets: 2, Fences: 1})
	var lastID uint64
	var lastNumber string
	for round := range 6 {
		name := fmt.Sprint(round % 3)
		require.Equal(t, command.Result{N: 1}, b.send(command.OpAdd, &command.Add{Name: name, Delta: 1}))
		block := b.send(command.OpIDBlock, &command.IDBlock{Name: name, Size: 10})
		require.Greater(t, block.N, lastID)
		lastID = block.N + 9

		var done command.TxnAnswer
		require.NoError(t, command.Decode(b.send(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyAppend, Key: name}}}).Body, &done))
		require.Greater(t, done.Done[0].Key[1:], lastNumber)
		lastNumber = done.Done[0].Key[1:]
		b.send(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: done.Done[0].Key}}})

		limit := command.Limit{Tokens: uint64(round + 1), Span: second, Burst: 20}
		require.Equal(t, command.OK, b.send(command.OpTake, &command.Take{Name: name, Limit: limit, N: 1, Lease: second, Want: 2}).Code)
		require.Equal(t, command.OK, b.send(command.OpAdmit, &command.Admit{Name: name, Token: 5}).Code)
		for kind := command.RecordCounter; kind <= command.RecordFence; kind++ {
			require.Equal(t, command.OK, b.send(command.OpDelete, &command.Delete{Kind: kind, Name: name}).Code)
			require.Equal(t, command.OK, b.send(command.OpDelete, &command.Delete{Kind: kind, Name: name}).Code)
		}
	}
	require.Zero(t, b.m.keys.bytes)
	require.EqualValues(t, 1, b.m.fences.Usage().Fences)
}

func TestADeletedFenceRefusesStaleTokensUntilItsCapacityIsNeeded(t *testing.T) {
	b := newUpgraded(t)
	b.send(command.OpBounds, &command.Bounds{Fences: 2})
	admit := func(name string, token command.Token) command.Code {
		return b.send(command.OpAdmit, &command.Admit{Name: name, Token: token}).Code
	}
	remove := func(name string) command.Code {
		return b.send(command.OpDelete, &command.Delete{Kind: command.RecordFence, Name: name}).Code
	}
	admit("a", 5)
	admit("b", 5)
	require.Equal(t, command.Full, admit("c", 1))
	remove("b")
	remove("a")
	require.Equal(t, command.StaleToken, admit("b", 4))
	require.Equal(t, command.OK, admit("c", 1))
	require.Equal(t, command.StaleToken, admit("a", 4), "b was deleted first")
	require.Equal(t, command.OK, b.send(command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: "a", Score: 6}).Code)
	require.Equal(t, command.Full, admit("d", 1), "a is in use again")
	require.Equal(t, command.Locked, remove("a"))
}

func TestAFormerLimitIsAdoptedOnlyWhenThePresentOneIsOutOfUse(t *testing.T) {
	b := newUpgraded(t)
	older, newer := command.Limit{Tokens: 1, Span: second, Burst: 10}, command.Limit{Tokens: 2, Span: second, Burst: 20}
	take := func(l command.Limit, p command.LimitPolicy) command.Limit {
		r := b.send(command.OpTake, &command.Take{Name: "api", Limit: l, N: 1, Policy: p})
		require.Equal(t, command.OK, r.Code)
		return b.m.limits.Limit("api")
	}
	take(older, command.LimitAdopt)
	require.Equal(t, older, take(newer, command.LimitUseStored))
	require.Equal(t, newer, take(newer, command.LimitAdopt))
	for range 5 {
		b.run(40 * time.Second)
		require.Equal(t, newer, take(older, command.LimitAdopt))
		take(newer, command.LimitAdopt)
	}
	b.run(time.Minute)
	require.Equal(t, older, take(older, command.LimitAdopt), "a rollback")
}
