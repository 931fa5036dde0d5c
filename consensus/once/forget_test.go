package once_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// accounts returns a function that sends a request and reports whether it was served, and not replayed.
func accounts(t *testing.T, n *node.Node, size int, opts ...once.Option) func(caller string, key int) bool {
	t.Helper()
	var served bool
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		served = true
		_, _ = w.Write([]byte(strings.Repeat("x", size)))
	})
	h := once.Handler(n, func(r *http.Request) string { return r.Header.Get("Account") }, next, opts...)

	return func(caller string, key int) bool {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
		r.Header.Set("Account", caller)
		r.Header.Set(once.KeyHeader, fmt.Sprint(key))
		served = false
		h.ServeHTTP(httptest.NewRecorder(), r)
		return served
	}
}

func TestForgetDeletesOnlyOneCallersResponses(t *testing.T) {
	for name, c := range map[string]struct{ requests, size int }{
		"several transactions": {kv.MaxOps + 1, 1},
		"several pages":        {4, 400_000},
		"too large to store":   {1, 2 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodetest.Single(t)
				send, billing := accounts(t, n, c.size), accounts(t, n, 1, once.KeyPrefix("billing/"))
				for key := range c.requests {
					require.True(t, send("ada", key))
				}
				require.True(t, send("adam", 0) && send("", 0) && billing("ada", 0))
				_, err := n.KV(once.Prefix).Put(t.Context(), "http/foreign", []byte("no record"))
				require.NoError(t, err)

				for _, want := range []int{c.requests, 0} {
					deleted, err := once.Forget(t.Context(), n, "ada")
					require.NoError(t, err)
					require.Equal(t, want, deleted)
				}
				require.True(t, send("ada", 0))
				require.False(t, send("adam", 0) || send("", 0) || billing("ada", 0))

				_, err = once.Forget(t.Context(), n, "ada", once.KeyPrefix("billing/"))
				require.NoError(t, err)
				require.True(t, billing("ada", 0))
				require.False(t, send("ada", 0))
			})
		})
	}
}

func TestForgetRefusesBadArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		_, unnamed := once.Forget(t.Context(), n, "")
		_, noNode := once.Forget(t.Context(), (*node.Node)(nil), "ada")
		_, noOption := once.Forget(t.Context(), n, "ada", nil)
		for _, err := range []error{unnamed, noNode, noOption} {
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

func TestTheRoleThatStoresResponsesMayForgetThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 2, nodetest.Configure(func(i int, c *node.Config) {
			c.Join, c.Expect, c.NonVoter = c.Join[:1], 1-i, i > 0
			c.Authorize = node.Policy{
				{Nodes: []string{"n0"}, Vote: true},
				{Nodes: []string{"n1"}, Write: []string{"billing/"}, Kinds: []node.Kind{node.KindOnce}},
			}
		})).Node(1)
		prefix := once.KeyPrefix("billing/")
		require.True(t, accounts(t, n, 1, prefix)("ada", 0))

		_, err := once.Forget(t.Context(), n, "ada")
		require.ErrorIs(t, err, consensus.ErrDenied)
		deleted, err := once.Forget(t.Context(), n, "ada", prefix)
		require.NoError(t, err)
		require.Equal(t, 1, deleted)
	})
}
