package saga_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// These variables make the test binary the coordinator that is killed.
const (
	joinVariable = "CLATTER_SAGA_TEST_JOIN"
	dirVariable  = "CLATTER_SAGA_TEST_DIR"
)

// report is what that coordinator tells the test: a request to a trial's bank, or that it is time.
type report struct {
	Trial   int
	Request request
	KillMe  bool
}

func realNode(t *testing.T, name, dir string, join ...string) *node.Node {
	n, err := node.Start(t.Context(), node.Config{
		Name: name, Dir: dir, Listen: "127.0.0.1:0", Join: join, Expect: 3,
		Secret: "a secret of the saga tests", Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	return n
}

func TestAKilledProcessConservesMoneyAtEveryPoint(t *testing.T) {
	testsize.Large(t)
	trials := newTrials(crash, nil, "done", "refused by the final step")
	if join := os.Getenv(joinVariable); join != "" {
		coordinateUntilKilled(t, join, trials)
		return
	}
	first := realNode(t, "first", t.TempDir())
	realNode(t, "second", t.TempDir(), first.Addr())

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), joinVariable+"="+first.Addr(), dirVariable+"="+t.TempDir())
	_, err := child.StdinPipe() // closed if this process dies
	require.NoError(t, err)
	reports, w, err := os.Pipe()
	require.NoError(t, err)
	child.Stderr = w
	p := proc.Start(t, child)
	require.NoError(t, w.Close())

	killed := false
	for in := json.NewDecoder(reports); ; {
		var r report
		if in.Decode(&r) != nil {
			break
		}
		if r.KillMe {
			killed = assert.NoError(t, p.Signal(os.Kill))
		} else {
			trials[r.Trial].bank.receive(r.Request)
		}
	}
	cancel()
	require.Error(t, p.Wait())
	require.NoError(t, reports.Close())
	require.True(t, killed, "the coordinator did not reach its points")

	takeOver(t, first, trials)
	for _, tr := range trials {
		tr.check(t)
	}
}

func coordinateUntilKilled(t *testing.T, join string, trials []*trial) {
	tell := func(r report) { assert.NoError(t, json.NewEncoder(os.Stderr).Encode(r)) }
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	for i, tr := range trials {
		tr.deliver = func(r request) { tell(report{Trial: i, Request: r}) }
	}
	strike(t, realNode(t, "victim", os.Getenv(dirVariable), join), trials)
	tell(report{KillMe: true})
	select {}
}
