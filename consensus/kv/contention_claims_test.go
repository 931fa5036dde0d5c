package kv_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

var errAbandoned = errors.New("abandoned")

// takeTurn starts an Update of key that loses twice, and returns once its function runs in a turn.
// It holds that turn until finish is called, and then ends without a commit.
func takeTurn(t *testing.T, k *kv.KV, key string) (finish func()) {
	t.Helper()
	entered, release, ended := make(chan struct{}), make(chan struct{}), make(chan error)
	values, runs := kv.MapOf[int](k), 0

	go func() {
		_, err := values.Update(t.Context(), key, func(*int) error {
			switch runs++; runs {
			case 1, 2:
				_, err := values.Put(t.Context(), key, 0)
				return err
			case 3:
				close(entered)
				<-release
			}
			return errAbandoned
		})
		ended <- err
	}()
	<-entered

	return func() {
		close(release)
		assert.ErrorIs(t, <-ended, errAbandoned)
	}
}

// A transaction has the turn for its first key. After it has read its second key, another caller of its node gets the
// turn for that one. If the commit ended the wrong turn, the first key would stay blocked for 250 ms. The order of a
// transaction's reads is random, so the test has many rounds.
func TestACommitEndsItsOwnTurnAndNotThatOfAnotherCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.New(t, 1).Node(0).KV("")

		for round := range 40 {
			first, second := fmt.Sprint(round, "a"), fmt.Sprint(round, "b")
			time.AfterFunc(10*ms, takeTurn(t, k, first))
			began, runs := time.Now(), 0

			_, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
				for _, key := range []string{first, second} {
					_, _ = tx.Get(key)
					tx.Put(key, []byte("0"))
				}
				if runs++; runs == 2 {
					time.AfterFunc(10*ms, takeTurn(t, k, second))
				}
				return nil
			})

			require.NoError(t, err)
			require.Greater(t, runs, 1, "the transaction must have waited for a turn")
			require.Less(t, time.Since(began), 200*ms, "round %d", round)
		}
	})
}
