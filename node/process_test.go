//go:build unix

package node_test

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testnode/remote"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// processes starts a cluster of testnodes.
func processes(t testing.TB, n int) []*remote.Node {
	program, err := proc.Build(t.TempDir(), remote.Package)
	require.NoError(t, err)
	at := proc.FreeAddrs(t, n)
	all := make([]*remote.Node, n)
	for i := range all {
		all[i] = remote.New(t, program, remote.Settings{
			Name: fmt.Sprint("n", i), Dir: t.TempDir(), Listen: at[i], Join: at, Expect: n,
			SessionTTL: 3 * time.Second, ShortLog: true,
		})
		all[i].Start()
	}
	return all
}

func token(t testing.TB, answer string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(strings.TrimPrefix(answer, "ok "), 10, 64)
	require.NoError(t, err, answer)
	return n
}

func TestAStoppedHolderDoesNotBelieveWhenItWakesUp(t *testing.T) {
	testsize.Large(t)
	t.Parallel() // it waits most of the time
	all := processes(t, 3)
	first := token(t, all[0].Ask("lock m"))
	require.Equal(t, "yes", all[0].Ask("believe"))
	all[0].Signal(syscall.SIGSTOP)
	next := make(chan string, 1)
	go func() {
		next <- all[1].Ask("lock m") // the session has 3.3 s
	}()
	require.Equal(t, first+1, token(t, <-next))
	all[0].Signal(syscall.SIGCONT)
	require.Equal(t, "no", all[0].Ask("believe"), "it slept longer than its lease")
	require.Equal(t, "ok", all[0].Ask("unlock"))
	require.Equal(t, "yes", all[1].Ask("believe"), "the late unlock frees nobody")
	require.Equal(t, "ok", all[1].Ask("unlock"))
}
