package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkAlone is one caller that waits for each of its answers, so a commit costs what it takes
// and not what its batch shares: on the leader, and on a node that has to ask the leader.
// One op is a put of 256 bytes, or a lock that is taken and given back.
func BenchmarkAlone(b *testing.B) {
	nodes := cluster(b)
	for away, at := range []string{"leader", "follower"} {
		n := nodes[(leading(b, nodes)+away)%len(nodes)]
		alone := func(op func() error) func(b *testing.B) {
			return func(b *testing.B) {
				var took sample
				for b.Loop() {
					began := time.Now()
					require.NoError(b, op())
					took = append(took, time.Since(began))
				}
				took.report(b, "op")
			}
		}
		value, keys, mutex := make([]byte, 256), n.KV(""), n.Mutex("alone")
		b.Run("put/at="+at, alone(func() error {
			_, err := keys.Put(b.Context(), "k", value)
			return err
		}))
		b.Run("lock/at="+at, alone(func() error {
			h, err := mutex.Lock(b.Context())
			if err != nil {
				return err
			}
			return h.Unlock(b.Context())
		}))
	}
}
