package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func TestAWorkerThatRepeatsItsChildrenIsCounted(t *testing.T) {
	testsize.LargeRaced(t)
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		const attempts = 3
		uuid := func(i int) string { return fmt.Sprintf(`"requestId":"%08d-0000-4000-8000-000000000000"`, i) }
		cases := map[string]struct {
			key      func(attempt int) string
			source   string
			repeated uint64
		}{
			"plain":     {func(int) string { return `"priority":0` }, "", attempts},
			"automatic": {func(i int) string { return uuid(i) }, "automatic", attempts},
			"unmarked":  {func(i int) string { return uuid(10 + i) }, "", 0},
			"own-id":    {func(int) string { return `"requestId":"task/1"` }, "", 0},
			"own-uuid":  {func(int) string { return uuid(20) }, "program", 0},
			"unique":    {func(int) string { return `"uniqueKey":"task/1"` }, "", 0},
		}
		for queue := range cases {
			c.ok("SubmitTask", `{"queue":%q,"payload":1}`, queue)
		}
		c.ok("SubmitTask", `{"queue":"filler","payload":1}`)
		s := c.longSession()
		fillMemory(t, n, command.NoHeadroom)

		// Leave room for small children only.
		sized := func(n int) string { return fmt.Sprintf(`{"queue":"next","payload":%q}`, strings.Repeat("x", n)) }
		filler := c.handling(c.take(s, "filler"))
		for range 20 {
			filler.send(t.Context(), "SubmitTask", sized(100_000))
		}

		for queue, test := range cases {
			for i := range attempts {
				id := c.take(s, queue)
				handler := c
				handler.edit = func(r *http.Request) {
					r.Header.Set("Clatter-Task", id)
					r.Header.Set("Clatter-Id-Source", test.source)
				}
				handler.ok("SubmitTask", `{"queue":"next","payload":1,%s}`, test.key(i))
				handler.fails("full", "SubmitTask", "%s", sized(200_000))
				c.ok("FinishTask", `{"reservation":%q,"error":"full","overloaded":true}`, id)
			}
		}

		counted := map[string]uint64{}
		for _, q := range n.Activity().Queues {
			counted[q.Queue] = q.ChildrenRepeated
		}
		for queue, test := range cases {
			assert.Equal(t, test.repeated, counted[queue], queue)
		}

		d := doctor.New(n)
		survey, err := d.Survey(t.Context())
		require.NoError(t, err)
		findings, err := d.Examine(t.Context(), survey)
		require.NoError(t, err)
		var reported []string
		for _, f := range findings {
			if f.Check == "children_repeated" {
				reported = append(reported, f.Subject)
			}
		}
		require.Equal(t, []string{"automatic", "plain"}, reported)
	})
}
