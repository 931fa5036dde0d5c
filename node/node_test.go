package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// real starts n nodes on real sockets and real files and waits until they are ready.
func real(t testing.TB, n int, tune func(i int, c *node.Config)) (nodes []*node.Node, cfgs []node.Config) {
	return realIn(t, seam.Env{}, n, tune)
}

// realIn is real with a seam.
func realIn(t testing.TB, env seam.Env, n int, tune func(i int, c *node.Config)) (nodes []*node.Node, cfgs []node.Config) {
	at := proc.FreeAddrs(t, n)
	nodes = make([]*node.Node, n)
	t.TempDir() // from here on the directories are removed after what follows, and not under living nodes
	t.Cleanup(func() {
		for _, n := range nodes {
			if n != nil {
				require.NoError(t, n.Close())
			}
		}
	})
	ctx, cancel := context.WithTimeout(seam.With(context.Background(), env), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		cfg := node.Config{
			Name: fmt.Sprintf("n%d", i), Cluster: "test", Dir: t.TempDir(), Listen: at[i], Join: at, Expect: n,
			Secret: "a secret of the tests", SessionTTL: 15 * time.Second, Logger: quiet(),
		}
		if tune != nil {
			tune(i, &cfg)
		}
		cfgs = append(cfgs, cfg)
		wg.Go(func() {
			if nodes[i], errs[i] = node.Start(ctx, cfg); errs[i] == nil {
				errs[i] = nodes[i].Ready(ctx)
			}
		})
	}
	wg.Wait()
	require.NoError(t, errors.Join(errs...))
	return nodes, cfgs
}

func TestEveryFaultOfAConfigIsNamed(t *testing.T) {
	_, err := node.Start(t.Context(), node.Config{
		Name: "../../etc", Cluster: "-", Listen: "no-port", Advertise: "0.0.0.0:1", Join: []string{"ftp://x"}, Expect: -1,
		Voters: 2, SessionTTL: -1, Pace: 9, Secret: "short", Zone: string(make([]byte, 40)), Labels: map[string]string{"": "x"},
	})
	for _, field := range []string{"Name", "Cluster", "Listen", "Advertise", "Join", "Expect", "Voters", "Pace", "Secret", "Zone", "Labels"} {
		require.ErrorContains(t, err, "config: "+field+":")
	}
	bad, ok := errors.AsType[*node.ConfigError](err)
	require.True(t, ok)
	require.NotEmpty(t, bad.Reason)

	_, err = node.Start(t.Context(), node.Config{Voters: 2, SessionTTL: -time.Second})
	require.ErrorContains(t, err, "config: SessionTTL:")
	_, err = node.Start(t.Context(), node.Config{Cluster: "shop..eu"})
	require.ErrorContains(t, err, "config: Cluster:")
	_, err = node.Start(t.Context(), node.Config{Advertise: "[fe80::1%eth0]:7946", Secret: "0123456789abcdef", Expect: 3})
	require.ErrorContains(t, err, "config: Advertise:", "gossip would carry it without the link that it is on")
	_, err = node.Start(t.Context(), node.Config{Listen: "0.0.0.0:0"})
	require.ErrorContains(t, err, "config: Secret:")
	for _, cfg := range []node.Config{{Join: []string{""}, Expect: 3}, {Join: []string{"127.0.0.1"}, Expect: 3}, {Listen: "localhost"}} {
		_, err = node.Start(t.Context(), cfg)
		require.ErrorContains(t, err, "use host:port")
		require.NotContains(t, err.Error(), "Secret", "which is right, and would only look wrong")
	}
	_, err = node.Start(t.Context(), node.Config{Join: []string{"127.0.0.1:1"}, Expect: 1})
	require.ErrorContains(t, err, "config: Expect:", "every node with this config would found a cluster")
	_, err = node.Start(t.Context(), node.Config{Listen: "192.0.2.1:0", Expect: 1, Secret: "0123456789abcdef"})
	require.ErrorContains(t, err, "config: Dir:", "a founder that forgets founds again")
}

// Each label costs gossip two bytes more than its key and value: many small ones may be too many.
func TestTooManyLabelsAreAFaultOfTheConfig(t *testing.T) {
	labels := map[string]string{}
	for i := range 60 {
		labels[fmt.Sprintf("%02d", i)] = ""
	}
	_, err := node.Start(t.Context(), node.Config{Labels: labels, Logger: quiet()})
	var fault *node.ConfigError
	require.ErrorAs(t, err, &fault)
	require.Equal(t, "Labels", fault.Field)

	labels = map[string]string{"zz": strings.Repeat("x", 14)}
	for i := range 28 {
		labels[fmt.Sprintf("%02d", i)] = "vv"
	}
	require.NoError(t, membership.CheckLabels(strings.Repeat("z", 32), labels), "29 of 128 bytes fit beside the longest zone")
}

func TestADirectoryBelongsToOneNode(t *testing.T) {
	_, cfgs := real(t, 1, nil)
	cfg := cfgs[0]
	cfg.Listen = "127.0.0.1:0"
	_, err := node.Start(t.Context(), cfg)
	require.ErrorIs(t, err, node.ErrDirInUse)
	require.ErrorContains(t, err, cfg.Dir)
}

func TestADirectoryKeepsItsName(t *testing.T) {
	cfg := node.Config{Dir: t.TempDir(), Logger: quiet()}
	n, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	name := n.Name()
	require.NoError(t, n.Close())
	require.NoError(t, n.Close(), "again")
	require.NoError(t, n.Leave(t.Context()), "after Close")
	n, err = node.Start(t.Context(), cfg)
	require.NoError(t, err)
	require.Equal(t, name, n.Name())
	require.NoError(t, n.Close())
	cfg.Name = "other"
	_, err = node.Start(t.Context(), cfg)
	require.ErrorIs(t, err, node.ErrNameTaken)
}

func TestAnAddressInUseIsAnErrorOfStart(t *testing.T) {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer c.Close()
	_, err = node.Start(t.Context(), node.Config{Listen: c.LocalAddr().String(), Logger: quiet()})
	require.ErrorContains(t, err, c.LocalAddr().String())
}

func TestASecretFileIsMadeOnceAndShared(t *testing.T) {
	testsize.Medium(t)
	file := filepath.Join(t.TempDir(), "secret")
	nodes, _ := real(t, 3, func(_ int, c *node.Config) { c.Secret, c.SecretFile = "", file })
	info, err := os.Stat(file)
	require.NoError(t, err)
	if runtime.GOOS != "windows" { // which has no file modes
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
	_, err = nodes[2].KV("").Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err, "all three have the same secret")
}

func TestOtherSecretsAndOtherClustersStayOut(t *testing.T) {
	testsize.Large(t)
	nodes, cfgs := real(t, 3, nil)
	for name, change := range map[string]func(*node.Config){
		"other secret":  func(c *node.Config) { c.Secret = "another secret of the tests" },
		"other cluster": func(c *node.Config) { c.Cluster = "another" },
	} {
		cfg := cfgs[0]
		cfg.Name, cfg.Dir, cfg.Listen, cfg.Expect = "stranger", t.TempDir(), "127.0.0.1:0", 0
		change(&cfg)
		n, err := node.Start(t.Context(), cfg)
		require.NoError(t, err)
		for said := false; !said; { // once the first of the others has answered
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			err = n.Ready(ctx)
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
			said = strings.Contains(err.Error(), "have another Secret, SecretFile, TLS or Cluster")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_, err = n.KV("").Get(ctx, "k")
		require.ErrorIs(t, err, node.ErrRefused, "a call says no less: %s", name)
		cancel()
		for m := range n.Members() {
			require.Equal(t, "stranger", m.Name, name)
		}
		require.NoError(t, n.Close())
	}
	for m := range nodes[0].Members() {
		require.NotEqual(t, "stranger", m.Name)
	}
	_, err := nodes[1].KV("").Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
}

func TestAClosedNodeAnswersEveryCallAtOnce(t *testing.T) {
	nodes, _ := real(t, 1, nil)
	n := nodes[0]
	h, err := n.Mutex("m").Lock(t.Context())
	require.NoError(t, err)
	waiting := make(chan error, 1)
	go func() { _, err := n.Mutex("m").Lock(context.Background()); waiting <- err }()
	watching := make(chan error, 1)
	go func() {
		var last error
		for _, err := range n.KV("").Watch(context.Background(), "") {
			last = err
		}
		watching <- last
	}()
	_, err = n.KV("").Put(t.Context(), "k", nil)
	require.NoError(t, err)
	require.NoError(t, n.Close())
	require.False(t, h.Valid())
	require.ErrorIs(t, context.Cause(h.Context()), lock.ErrLost)
	require.ErrorIs(t, <-waiting, consensus.ErrClosed)
	require.ErrorIs(t, <-watching, consensus.ErrClosed)
	_, err = n.KV("").Get(context.Background(), "k")
	require.ErrorIs(t, err, consensus.ErrClosed)
	_, err = n.Mutex("m").Lock(context.Background())
	require.ErrorIs(t, err, consensus.ErrClosed)
	_, err = n.Status(t.Context())
	require.ErrorIs(t, err, consensus.ErrClosed)
	require.NoError(t, h.Unlock(context.Background()), "nothing is left to free")
}

// Nothing but a secret in common, as on the laptops of a workshop.
func TestNodesOnOneNetworkNeedNoAddresses(t *testing.T) {
	testsize.Large(t)
	netns.Run(t, func(t *testing.T) {
		nodes, _ := real(t, 3, func(_ int, c *node.Config) {
			c.Listen, c.Join = "0.0.0.0:0", []string{"lan://"}
		})
		_, err := nodes[1].KV("").Put(t.Context(), "k", []byte("v"))
		require.NoError(t, err)
	})
}

func TestANodeThatLeavesAtOnceBlamesNoStartBefore(t *testing.T) {
	var log logtest.Buffer
	at := proc.FreeAddrs(t, 3)
	n, err := node.Start(t.Context(), node.Config{Name: "first", Listen: at[0], Join: at, Expect: 3, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	require.NoError(t, n.Leave(t.Context()))
	require.NotContains(t, log.String(), "last start")
}
