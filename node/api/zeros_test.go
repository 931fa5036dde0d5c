package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

func TestAZeroIsNotTakenForAMissingLimit(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		for _, call := range [][2]string{
			{"Put", `{"key":"k","ttlMs":%d}`},
			{"Put", `{"key":"k","keepTtl":true,"ttlMs":%d}`},
			{"Txn", `{"writes":[{"key":"a"},{"key":"k","ttl_ms":"%d"}]}`},
			{"SubmitTask", `{"queue":"q","payload":1,"timeoutMs":%d}`},
			{"SubmitTask", `{"queue":"q","payload":1,"maxAttempts":%d}`},
			{"Allow", `{"name":"l","rate":1000,"tokens":%d}`},
		} {
			r := c.send(t.Context(), call[0], fmt.Sprintf(call[1], 0))
			require.Equal(t, "invalid_argument", r.get("code"))
			require.Contains(t, r.get("message"), "is 0: make it at least 1")
			c.ok(call[0], call[1], 10)
		}

		c.ok("Put", `{"key":"permanent","ttlMs":null}`)
		c.ok("SubmitTask", `{"queue":"q","payload":{"timeoutMs":0}}`)
		require.Equal(t, "0", c.ok("GetTTL", `{"key":"permanent"}`).get("ttlMs"))
	})
}

func TestARefusedTransactionNamesOnlyTheExceededLimit(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		r := c.fails("invalid", "Txn", `{"checks":[%s{"key":"k"}]}`, strings.Repeat(`{"key":"k"},`, 128))
		require.Contains(t, r.get("message"), "at most 128 checks, but this one has 129")
	})
}
