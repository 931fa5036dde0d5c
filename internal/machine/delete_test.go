package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNamesComeAndGoAndNumbersNeverGoBack(t *testing.T) {
	b := newUpgraded(t)
	b.send(OpBounds, &Bounds{Counters: 1, Blocks: 1, Dirs: 1, Limiters: 1, Buckets: 2, Fences: 1})
	var lastID uint64
	var lastNumber string
	for round := range 6 {
		name := fmt.Sprint(round % 3)
		require.Equal(t, Result{N: 1}, b.send(OpAdd, &Add{Name: name, Delta: 1}))
		block := b.send(OpIDBlock, &IDBlock{Name: name, Size: 10})
		require.Greater(t, block.N, lastID)
		lastID = block.N + 9

		var done TxnAnswer
		require.NoError(t, Decode(b.send(OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyAppend, Key: name}}}).Body, &done))
		require.Greater(t, done.Done[0].Key[1:], lastNumber)
		lastNumber = done.Done[0].Key[1:]
		b.send(OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyDelete, Key: done.Done[0].Key}}})

		limit := Limit{uint64(round + 1), second, 20}
		require.Equal(t, OK, b.send(OpTake, &Take{Name: name, Limit: limit, N: 1, Lease: second, Want: 2}).Code)
		require.Equal(t, OK, b.send(OpAdmit, &Admit{Name: name, Token: 5}).Code)
		for kind := RecordCounter; kind <= RecordFence; kind++ {
			require.Equal(t, OK, b.send(OpDelete, &Delete{kind, name}).Code)
			require.Equal(t, OK, b.send(OpDelete, &Delete{kind, name}).Code)
		}
	}
	require.Zero(t, b.m.keys.bytes)
	require.Len(t, b.m.fences.byName, 1)
}

func TestADeletedFenceRefusesStaleTokensUntilItsCapacityIsNeeded(t *testing.T) {
	b := newUpgraded(t)
	b.send(OpBounds, &Bounds{Fences: 2})
	admit := func(name string, token Token) Code { return b.send(OpAdmit, &Admit{name, token}).Code }
	remove := func(name string) Code { return b.send(OpDelete, &Delete{RecordFence, name}).Code }
	admit("a", 5)
	admit("b", 5)
	require.Equal(t, Full, admit("c", 1))
	remove("b")
	remove("a")
	require.Equal(t, StaleToken, admit("b", 4))
	require.Equal(t, OK, admit("c", 1))
	require.Equal(t, StaleToken, admit("a", 4), "b was deleted first")
	require.Equal(t, OK, b.send(OpAcquire, &Acquire{Space: SpaceFence, Name: "a", Score: 6}).Code)
	require.Equal(t, Full, admit("d", 1), "a is in use again")
	require.Equal(t, Locked, remove("a"))
}

func TestAFormerLimitIsAdoptedOnlyWhenThePresentOneIsOutOfUse(t *testing.T) {
	b := newUpgraded(t)
	older, newer := Limit{1, second, 10}, Limit{2, second, 20}
	take := func(l Limit, p LimitPolicy) Limit {
		r := b.send(OpTake, &Take{Name: "api", Limit: l, N: 1, Policy: p})
		require.Equal(t, OK, r.Code)
		return b.m.limits.byName["api"].now
	}
	take(older, LimitAdopt)
	require.Equal(t, older, take(newer, LimitUseStored))
	require.Equal(t, newer, take(newer, LimitAdopt))
	for range 5 {
		b.run(40 * time.Second)
		require.Equal(t, newer, take(older, LimitAdopt))
		take(newer, LimitAdopt)
	}
	b.run(time.Minute)
	require.Equal(t, older, take(older, LimitAdopt), "a rollback")
}
