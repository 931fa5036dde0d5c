package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/setting"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAnAgentDoesNotBootstrapASecondClusterByMistake(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	s, dir := shell{}.with("CLATTER_ADDR="+silentAddr(t)), t.TempDir()
	args := []string{"agent", "--listen=127.0.0.1:0", "--dir", dir, "--name=first"}
	require.Contains(t, s.fails(t, exitUsage, args...), "would bootstrap a second one")
	require.Empty(t, fileNames(t, dir))

	meant := s.start(t, append(args, "--expect=1")...)
	meant.await(t, "a new, empty cluster was bootstrapped")
	meant.await(t, "the node is ready")
	meant.Kill()
	require.Contains(t, s.fails(t, exitConflict, append(args, "--name=other")...), "use --name first")
	restarted := s.start(t, args...)
	restarted.await(t, "the node is ready")
	require.NotContains(t, restarted.Stderr.String(), "there is no --join")

	help := s.ok(t, "agent", "--help")
	require.NotContains(t, help, "--addr")
	require.Contains(t, help, "--secret-file file")
}

func TestAnAgentThatOnlyJoinsCreatesNoSecret(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stderr := shell{}.fails(t, exitUsage, "agent", "--listen=127.0.0.1:0", "--join", silentAddr(t), "--secret-file", filepath.Join(dir, "secert"))
	require.Contains(t, stderr, "the file does not exist")
	require.Empty(t, fileNames(t, dir))
}

func TestErrorsDoNotQuoteAWrongFile(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const secret = "73914628501937465028193746502819"
	c, path := shared(t), filepath.Join(t.TempDir(), "secret")
	check := func(content string, args ...string) {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		r := c.with("CLATTER_TIMEOUT=").run(t, args...)
		require.NotEqual(t, exitOK, r.code, args)
		require.NotContains(t, r.stdout+r.stderr, secret[:12], args)
	}
	for _, content := range []string{secret + "\n", secret + "\nclatter backup ", "clatter backup " + secret + "\n"} {
		check(content, "backup", "inspect", path)
	}
	check(secret, "tasks", "submit", "wrong-file", "--file", path)
	check(secret, "status", "--tls-ca", path, "--tls-cert", path, "--tls-key", path)
	check(secret, "status", "--addr", "file://"+filepath.ToSlash(path))
}

func TestAnUndecodableTaskIsExplained(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := newCluster(t, 1)
	c.agents[0].await(t, "the node is ready")
	q, err := workqueue.Open[invoice](c.node(t), "typed", workqueue.Config{})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer cancel()
	worker.Go(func() {
		_ = q.Handle(ctx, func(context.Context, *workqueue.Task[invoice]) error { return nil }, workqueue.Workers{N: 1})
	})
	submit := []string{"tasks", "submit", "typed", `{"Number": "one"}`, "--create", "--wait"}
	c.start(t, submit...).await(t, "No worker can decode its payload")
	eventually(t, "doctor names the task", func() bool { return c.finds(t, "undecodable_tasks") })
	eventuallyWithin(t, "the wait ends", 500*time.Millisecond, func(timeout string) bool {
		r := c.run(t, append(submit, timeout)...)
		return r.code == exitUnavailable && strings.Contains(r.stderr, "(see --timeout). No worker can decode")
	})
}

func TestUnknownVariablesAndFlagsGetASuggestion(t *testing.T) {
	t.Parallel()
	r := shell{strings.Fields("CLATTER_DATA_DIR=d CLATTER_ADDRESS=a CLATTER_XYZZY=1 CLATTER_TOKEN=1 CLATTER_LOCK=l CLATTER_SQL_A=x " +
		"CLATTER_PORT=udp://127.0.0.1:1 CLATTER_PORT_7946_UDP_PROTO=udp CLATTER_PEERS_SERVICE_PORT=1")}.run(t, "version", "--client")
	require.Contains(t, r.stderr, "CLATTER_DATA_DIR is ignored; did you mean CLATTER_DIR?")
	require.Contains(t, r.stderr, "CLATTER_ADDRESS is ignored; did you mean CLATTER_ADDR?")
	require.Contains(t, r.stderr, "CLATTER_XYZZY is ignored")
	require.Equal(t, 3, strings.Count(r.stderr, "\n"), r.stderr)

	require.Contains(t, shell{}.fails(t, exitUsage, "agent", "--data-dir=d"), "did you mean --dir?")
	require.Contains(t, shell{}.fails(t, exitUsage, "status", "--json"), "did you mean --output json?")
}

func TestTheLossOfTheLeaderIsAnEvent(t *testing.T) {
	t.Parallel()
	leads := func(name string, term uint64, state membership.State) membership.Peer {
		return membership.Peer{Name: name, State: state, Note: membership.Note{Leader: true, Term: term}}
	}
	var e clusterEvent
	for _, step := range []struct {
		peers []membership.Peer
		want  clusterEvent
	}{
		{nil, clusterEvent{}},
		{[]membership.Peer{leads("a", 2, membership.StateAlive)}, clusterEvent{Kind: kindLeader, Node: "a", Term: 2}},
		{[]membership.Peer{leads("a", 2, membership.StateFailed), leads("b", 1, membership.StateAlive)}, clusterEvent{Kind: kindNoLeader, Node: "a", Term: 2}},
		{[]membership.Peer{leads("a", 2, membership.StateAlive)}, clusterEvent{Kind: kindLeader, Node: "a", Term: 2}},
		{[]membership.Peer{leads("b", 3, membership.StateAlive), leads("a", 2, membership.StateAlive)}, clusterEvent{Kind: kindLeader, Node: "b", Term: 3}},
		{nil, clusterEvent{Kind: kindNoLeader, Node: "b", Term: 3}},
	} {
		e = leadership(e, step.peers)
		require.Equal(t, step.want, e)
	}
}

func TestDurationsTakeDays(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"7d": "168h", "2d3h": "48h3h", "1.5d": "36h", "5m": "5m", "d": "d"} {
		require.Equal(t, want, setting.DaysToHours(text))
	}
	require.Contains(t, shell{}.fails(t, exitUsage, "lock", "a", "--ttl=1d", "--grace=1d", "--", "echo"), "at least 48h")
	require.NotContains(t, shell{}.ok(t, "lock", "--help"), "(default 0")
}

func TestAShortLeaseAndAMissingDirectoryAreNamed(t *testing.T) {
	t.Parallel()
	require.Contains(t, shell{}.fails(t, exitUsage, "lock", "a", "--ttl=100ms", "--", "echo"), "--ttl must be at least 3s")
	require.Contains(t, shell{}.fails(t, exitNotFound, "backup", "save", filepath.Join(t.TempDir(), "none", "b.gz")), "does not exist")
}
