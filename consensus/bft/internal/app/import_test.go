package app

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestAnImportKeepsChargesAndLifetimesAndDropsEphemeralKeys(t *testing.T) {
	old := newRig(t)
	alice := old.login("alice")
	timed, ephemeral := put("a-timed", 1), put("a-ephemeral", 1)
	timed.Ops[0].TTL, ephemeral.Ops[0].Session = uint64(3*time.Second), alice.id
	for _, txn := range []*command.Txn{put("a-kept", 1), timed, ephemeral} {
		alice.must(command.OpTxn, txn)
	}
	old.advance(2 * time.Second)
	token := alice.must(command.OpAcquire, acquire("s")).Token

	r := old
	for _, name := range []string{"second", "third"} { // within one hour
		charter := testCharter(4)
		charter.Name = name
		a, err := Import(charter, r.App, 7)
		require.NoError(t, err)
		r = &rig{App: a, t: t, twin: true}
		next := r.login("bob").must(command.OpAcquire, acquire("s")).Token
		require.Greater(t, next, token)
		token = next
	}
	r.advance(time.Second)
	require.Len(t, r.ledger[keys], 2)
	r.advance(time.Second / 2)
	require.Equal(t, sizeOf("a-kept", []byte{0}), r.accounts["alice"].storage)
}
