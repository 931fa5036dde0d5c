package bft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/machine"
)

func TestAMemberCannotUseAnothersSessionOrPrefix(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.lie(server.Faults{FalseAnswers: true})
		alice, bob := r.dial("alice"), r.dial("bob")
		h, err := alice.Mutex("shared/m").Lock(r.ctx)
		require.NoError(t, err)
		own, err := bob.Session(r.ctx, testTTL)
		require.NoError(t, err)
		hers := h.Guard().Guard
		her := hers.Hold.Session
		const lock, election = machine.SpaceLock, machine.SpaceElection
		txn := func(op machine.KeyOp) *machine.Txn { return &machine.Txn{Ops: []machine.KeyOp{op}} }

		for name, c := range map[string]struct {
			op   machine.Op
			body machine.Message
		}{
			"renewal":             {machine.OpKeepAlive, &machine.KeepAlive{Sessions: []machine.SessionID{machine.SessionID(own.ID()), her}}},
			"guard's session":     {machine.OpTxn, &machine.Txn{Guards: []machine.Guard{hers}}},
			"lineage":             {machine.OpAcquire, &machine.Acquire{Space: lock, Name: "bob/m", Lineage: []machine.HoldRef{hers.Hold}}},
			"ephemeral key":       {machine.OpTxn, txn(machine.KeyOp{Kind: machine.KeyPut, Key: "bob/k", Session: her})},
			"end session":         {machine.OpEndSession, &machine.EndSession{Session: her, Reason: "x"}},
			"resume":              {machine.OpResume, &machine.Resume{Session: her, Node: "bob"}},
			"open as another":     {machine.OpOpenSession, &machine.OpenSession{TTL: 1e9, Node: "alice"}},
			"open with an origin": {machine.OpOpenSession, &machine.OpenSession{TTL: 1e9, Node: "bob", Origin: 1}},
			"open resumable":      {machine.OpOpenSession, &machine.OpenSession{TTL: 1e9, Node: "bob", Seal: make([]byte, 32)}},

			"lock":             {machine.OpAcquire, &machine.Acquire{Space: lock, Name: "alice/m"}},
			"further lock":     {machine.OpAcquire, &machine.Acquire{Space: lock, Name: "bob/m", More: []string{"carol/m"}}},
			"election":         {machine.OpAcquire, &machine.Acquire{Space: election, Name: "alice/e"}},
			"announce":         {machine.OpAnnounce, &machine.Announce{Name: "alice/e"}},
			"put":              {machine.OpTxn, txn(machine.KeyOp{Kind: machine.KeyPut, Key: "alice/k"})},
			"put if read-only": {machine.OpTxn, txn(machine.KeyOp{Kind: machine.KeyPut, Key: "public/k"})},
			"delete":           {machine.OpTxn, txn(machine.KeyOp{Kind: machine.KeyDelete, Key: "alice/k"})},
			"append":           {machine.OpTxn, txn(machine.KeyOp{Kind: machine.KeyAppend, Key: "bob"})},
			"check":            {machine.OpTxn, &machine.Txn{Checks: []machine.Check{{Key: "alice/k"}}}},
			"guard's name":     {machine.OpTxn, &machine.Txn{Guards: []machine.Guard{{Space: lock, Name: "alice/m"}}}},
			"add":              {machine.OpAdd, &machine.Add{Name: "alice/n", Delta: 1}},
			"swap":             {machine.OpSwapCounter, &machine.SwapCounter{Name: "alice/n"}},
			"ids":              {machine.OpIDBlock, &machine.IDBlock{Name: "alice/n", Size: 1}},
			"delete counter":   {machine.OpDelete, &machine.Delete{Kind: machine.RecordCounter, Name: "alice/n"}},
			"delete directory": {machine.OpDelete, &machine.Delete{Kind: machine.RecordDirectory, Name: "alice/"}},

			"revoke":         {machine.OpRevoke, &machine.Revoke{Space: lock, Name: "shared/m", Unsafe: true}},
			"transfer":       {machine.OpTransfer, &machine.Transfer{Name: "shared/e", Node: "bob"}},
			"shared lock":    {machine.OpAcquire, &machine.Acquire{Space: lock, Name: "bob/m", Shared: true}},
			"overtaking":     {machine.OpAcquire, &machine.Acquire{Space: lock, Name: "shared/m", Score: 1}},
			"semaphore":      {machine.OpAcquire, &machine.Acquire{Space: machine.SpaceSemaphore, Name: "bob/s", Permits: 1, Limit: 1}},
			"fence":          {machine.OpAcquire, &machine.Acquire{Space: machine.SpaceFence, Name: "bob/f"}},
			"task in a txn":  {machine.OpTxn, &machine.Txn{Submits: []machine.Submit{{Queue: "bob/q"}}}},
			"delete limiter": {machine.OpDelete, &machine.Delete{Kind: machine.RecordLimiter, Name: "bob/l"}},
			"expire":         {machine.OpExpire, &machine.Expire{Limit: 1}},
			"bounds":         {machine.OpBounds, &machine.Bounds{Keys: 1}},
			"compact":        {machine.OpCompact, &machine.Compact{Rev: 1}},
			"version":        {machine.OpVersion, &machine.SetVersion{To: 99}},
			"unknown":        {250, &machine.Suspend{}},
		} {
			_, err := own.Do(r.ctx, c.op, c.body)
			assert.ErrorIs(t, err, bft.ErrDenied, name)
		}

		for _, cmd := range []machine.Cmd{
			{Op: machine.OpCloseSession},
			{Op: machine.OpRelease, Body: machine.Encode(&machine.Release{Space: lock, Name: hers.Name, Target: hers.Hold.Seq, Token: hers.Token})},
			{Op: machine.OpCancelWait, Body: machine.Encode(&machine.CancelWait{Space: lock, Name: hers.Name, Target: hers.Hold.Seq})},
			{Op: 250, Floor: 1 << 40}, // even a refused command acknowledges answers
		} {
			cmd.Session, cmd.Seq = her, 1000
			_, err := bob.Keeper().Do(r.ctx, cmd)
			assert.ErrorIs(t, err, bft.ErrDenied, "op %d", cmd.Op)
		}

		for _, q := range []machine.Query{
			{Kind: machine.QuerySession, Session: her},
			{Kind: machine.QueryWait, Session: her, Seq: hers.Hold.Seq, Space: lock, Name: hers.Name},
			{Kind: machine.QueryKey, Name: "alice/k"},
			{Kind: machine.QueryScan, Name: ""},
			{Kind: machine.QueryScan, Name: "bob"},
			{Kind: machine.QueryChildren, Name: "alice/"},
			{Kind: machine.QueryHistory, Topic: machine.TopicKeys, Name: "", Rev: 1},
			{Kind: machine.QueryHistory, Topic: machine.TopicElection, Name: "alice/e"},
			{Kind: machine.QueryLock, Space: lock, Name: "alice/m"},
			{Kind: machine.QueryCounter, Name: "alice/n"},
			{Kind: machine.QueryLocks, Space: lock},
			{Kind: machine.QuerySessions},
			{Kind: machine.QuerySummary},
		} {
			_, err := bob.Keeper().Query(r.ctx, &q)
			assert.ErrorIs(t, err, bft.ErrDenied, "query %d", q.Kind)
		}

		require.NoError(t, h.Verify(r.ctx))
		require.NoError(t, h.Unlock(r.within(time.Second)))
		_, err = bob.KV("public/").Get(r.ctx, "k")
		require.ErrorIs(t, err, kv.ErrNotFound)
	})
}

func TestThePrimitivesReportADenial(t *testing.T) {
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		bob := r.dial("bob")
		_, err := bob.Mutex("alice/m").Lock(r.ctx)
		var denied *bft.DeniedError
		require.ErrorAs(t, err, &denied)
		require.Equal(t, bft.DeniedError{Member: "bob", Reason: `the charter does not let it write lock "alice/m"`}, *denied)
		_, err = bob.Election("alice/e").Campaign(r.ctx, nil)
		require.ErrorIs(t, err, bft.ErrDenied)
		_, err = bob.KV("alice/").Put(r.ctx, "k", nil)
		require.ErrorIs(t, err, bft.ErrDenied)
		_, err = bob.KV("alice/").View(r.ctx, "")
		require.ErrorIs(t, err, bft.ErrDenied)
		_, err = bob.Counter("alice/n").Add(r.ctx, 1)
		require.ErrorIs(t, err, bft.ErrDenied)
		require.ErrorIs(t, bob.Mutex("bob/m").Revoke(r.ctx, 0, "no"), bft.ErrDenied)
		require.ErrorIs(t, bob.Election("bob/e").Transfer(r.ctx, "bob"), bft.ErrDenied)

		height := r.replicas[0].Height()
		time.Sleep(time.Second)
		require.Less(t, r.replicas[0].Height()-height, uint64(15), "something keeps repeating a denied call")
	})
}
