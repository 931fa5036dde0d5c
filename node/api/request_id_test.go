package api_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// withIDSource returns a client that says who has chosen its request IDs.
func (c client) withIDSource(source string) client {
	c.edit = func(r *http.Request) { r.Header.Set("Clatter-Id-Source", source) }
	return c
}

func numberedUUID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

func TestAFullClusterRefusesOnlyTheRequestIDsThatAProgramHasChosen(t *testing.T) {
	testsize.LargeRaced(t)
	inBubble(t, func(t *testing.T) {
		n := nodetest.Single(t)
		unmarked := mount(t, n, byHeader)
		automatic, program := unmarked.withIDSource("Automatic"), unmarked.withIDSource("program")
		const add = `{"name":"visits","delta":1,"requestId":%q}`
		calls := map[string]string{
			"AddCounter": add,
			"Allow":      `{"name":"api","key":"ada","rate":1,"perMs":3600000,"burst":100000,"requestId":%q}`,
			"Put":        `{"key":"state","value":"YQ==","requestId":%q}`,
		}

		ids := 0
		nextID := func() string { ids++; return numberedUUID(ids) }
		callAll := func(c client, rounds int) {
			for range rounds {
				for method, body := range calls {
					c.ok(method, body, nextID())
				}
				time.Sleep(200 * time.Millisecond)
			}
		}

		program.ok("AddCounter", add, "payment-1")
		program.ok("AddCounter", add, numberedUUID(1e9))
		callAll(unmarked, 700) // these use up the small room that any once key has
		fillMemory(t, n, command.WorkHeadroom)

		program.fails("full", "AddCounter", add, nextID())
		unmarked.fails("full", "AddCounter", add, "payment-2")
		unmarked.fails("full", "AddCounter", add, nextID())
		callAll(automatic, 400)
		automatic.ok("AddCounter", add, "any form")

		for _, c := range []client{automatic, unmarked, program} {
			c.ok("AddCounter", add, "any form")
			c.ok("AddCounter", add, "payment-1")
			c.ok("AddCounter", add, numberedUUID(1e9))
		}
		visits, err := n.Counter("visits").Add(t.Context(), 0)
		require.NoError(t, err)
		require.EqualValues(t, 2+700+400+1, visits, "no repeat has had an effect")
	})
}
