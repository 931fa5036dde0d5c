package ui

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestCountersAndLimitersArePagedChangedAndHiddenFromGuests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		for i := range pageSize + 2 {
			_, err := n.Counter(fmt.Sprint("c", 100+i)).Add(t.Context(), 7)
			require.NoError(t, err)
			_, err = n.Limiter("api", limit.Limit{Rate: 100, Per: 24 * time.Hour}).Allow(t.Context(), fmt.Sprint("secret", 100+i), 30)
			require.NoError(t, err)
		}
		guest, admin := newClient(t, n, Config{}), newClient(t, n, Config{Authorize: AllowAll})
		next := read[list[counterRow]](guest, "counters").Next
		require.Equal(t, []counterRow{{Name: "c150"}, {Name: "c151"}}, read[list[counterRow]](guest, "counters?after="+next).Rows)
		require.Equal(t, "100/day", read[list[inspect.Limiter]](guest, "limiters").Rows[0].RateText)
		require.NotContains(t, guest.get("limiter?name=api").Body.String(), "secret")

		require.Equal(t, http.StatusBadRequest, admin.post("counter.set", `{"name":"c150","amount":"1.000"}`).Code)
		require.Equal(t, http.StatusBadRequest, admin.post("limiter.set", `{"name":"api","rate":"1.000/day"}`).Code)
		for action, body := range map[string]string{
			"counter.add": `{"name":"c150","amount":"010"}`, "counter.delete": `{"name":"c151"}`, "counter.set": `{"name":"c152","amount":"-1"}`,
			"limiter.set": `{"name":"api","rate":"50/day"}`, "limiter.reset": `{"name":"api","id":"secret151"}`,
		} {
			require.Equal(t, http.StatusOK, admin.post(action, body).Code, action)
		}
		require.Equal(t, []counterRow{{"c150", "17"}, {"c152", "-1"}}, read[list[counterRow]](admin, "counters?prefix=c15").Rows)
		next = read[inspect.LimiterKeys](admin, "limiter?name=api").Next
		require.Equal(t, []inspect.Bucket{{Key: "secret150", Free: 20}}, read[inspect.LimiterKeys](admin, "limiter?name=api&after="+next).Buckets)
		require.Equal(t, http.StatusOK, admin.post("limiter.delete", `{"name":"api"}`).Code)
		require.Equal(t, http.StatusNotFound, admin.get("limiter?name=api").Code)
	})
}
