package browser

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/node"
)

func limiters(t *testing.T, b *tab, nodes []*node.Node) {
	_, err := nodes[0].Counter("visits<img>").Add(t.Context(), 42)
	require.NoError(t, err)
	_, err = nodes[0].Limiter("sms", limit.Limit{Rate: 100, Per: 24 * time.Hour}).Allow(t.Context(), "ada<img>", 30)
	require.NoError(t, err)
	b.open("counters")
	b.see("tbody tr", "visits<img>42")
	b.inspected("counters")

	b.open("limiters")
	b.see("tbody tr", "sms100/day")
	b.inspected("limiters")
	b.click("td a", "sms")
	b.see("tbody tr", "ada<img>70")
	b.inspected("limiter")
	b.click("td button", "Reset")
	b.click("dialog button", "Reset")
	b.gone("tbody tr", "ada")
	b.click("button", "Delete")
	b.click("dialog button", "Delete")
	b.see(".empty", "No limiters.")
}
