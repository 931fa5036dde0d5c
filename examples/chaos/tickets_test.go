package chaos

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/nodetest/linear"
)

var (
	planted = flag.Bool("planted", false, "test the service with its planted race")
	seeds   = flag.Int("seeds", 1, "how many fault schedules to try")
)

// TestTickets is the test to copy.
func TestTickets(t *testing.T) {
	nodetest.Explore(t, *seeds, func(t *testing.T, seed uint64) {
		var history linear.History[int64, int64]
		c := nodetest.New(t, 3, nodetest.Seed(seed))
		c.Chaos(nodetest.Schedule{Seed: seed, Kinds: nodetest.AllFaultKinds()}, func(ctx context.Context, _ int, n *node.Node) {
			tickets := Tickets{Node: n, Planted: *planted}
			for ctx.Err() == nil {
				if _, err := history.Record("tickets", 1, func() (int64, error) { return tickets.Next(ctx) }); err != nil {
					time.Sleep(time.Second)
				}
			}
		})
		if err := history.Check(linear.Counter()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestThePlantedRaceIsFoundAndItsSeedPrinted(t *testing.T) {
	testsize.Large(t)
	self, err := os.Executable()
	require.NoError(t, err)
	out, err := exec.CommandContext(t.Context(), self, "-test.run=^TestTickets$", "-planted", "-seeds=100").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "not linearizable")
	require.Contains(t, string(out), "faults of seed")
	require.Regexp(t, `seed \d+ failed; repeat it with: go test -run '\^TestTickets\$/\^seed=\d+\$'`, string(out))
}
