//go:build promtool && sqlite

// These tests need promtool on the PATH and a driver for SQLite; .ci/run monitoring provides both.

package nodetest_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/servicefile"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/shard"
)

const scrapeInterval = 15 * time.Second

// object is a JSON object. JSON is also YAML, which promtool reads.
type object = map[string]any

func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// scraped is a cluster of three voters and a client whose /metrics are recorded.
type scraped struct {
	*nodetest.Cluster
	t                *testing.T
	backups          string // the directory
	leader, follower int
	client           *node.Node
	loads            []lagtest.Load
	jobs             *workqueue.Queue[string]

	series  map[string][]string // a value for each scrape, in promtool's notation
	scrapes int
	pages   [4]string // of the last scrape
}

// record runs a scenario on a healthy cluster that has been scraped twice.
func record(t *testing.T, scenario func(s *scraped)) (s *scraped) {
	store := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		loads := make([]lagtest.Load, 4)
		c := nodetest.New(t, 4, nodetest.Loaded(loads), nodetest.Configure(expect3), nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.NonVoter, cfg.ReplaceAfter = i == 3, time.Hour
			cfg.Backups.Store = backup.Dir(store)
		}))
		leader := c.Index(c.WaitLeader(t.Context()))
		s = &scraped{Cluster: c, t: t, backups: store, leader: leader, follower: (leader + 1) % 3, client: c.Node(3), loads: loads, series: map[string][]string{}}
		s.jobs = handle(t, s.client, workqueue.Config{}, workqueue.Workers{N: 1}, func(context.Context, *workqueue.Task[string]) error { return nil })
		s.work()
		time.Sleep(healthSettle)
		s.run(2*scrapeInterval, nil)
		scenario(s)
	})
	return s
}

// work takes a lock and runs a task.
func (s *scraped) work() {
	require.NoError(s.t, s.lock("orders/1").Unlock(s.t.Context()))
	require.NoError(s.t, errorOf(s.jobs.Submit(s.t.Context(), "job")))
}

// startTask runs one task in a queue of its own.
func (s *scraped) startTask(h workqueue.Handler[string]) {
	q := leaveQueue(s.t, s.client, "troubled", workqueue.Config{})
	go func() { _ = q.Handle(s.t.Context(), h, workqueue.Workers{N: 1}) }()
	require.NoError(s.t, errorOf(q.Submit(s.t.Context(), "job")))
}

// loseTasksTogether crashes the client three times while it runs two tasks.
func (s *scraped) loseTasksTogether(mode workqueue.Mode) {
	cfg := workqueue.Config{Mode: mode}
	require.NoError(s.t, errorOf(leaveQueue(s.t, s.Node(s.leader), "troubled", cfg).SubmitSlice(s.t.Context(), make([]string, 2))))
	endless := func(ctx context.Context, _ *workqueue.Task[string]) error { return workFor(ctx, time.Hour) }
	for range 3 {
		q := leaveQueue(s.t, s.Node(3), "troubled", cfg)
		go func() { _ = q.Handle(s.t.Context(), endless, workqueue.Workers{N: 2}) }()
		s.run(scrapeInterval, nil)
		s.Crash(3)
		s.Restart(3)
	}
	s.run(2*scrapeInterval, nil)
}

// limitDeadTasks lets nine tasks die, and then sets their limit to each value. It discards the earlier
// scrapes, so that the deaths themselves raise no alert.
func (s *scraped) limitDeadTasks(limits ...int64) {
	q := leaveQueue(s.t, s.client, "troubled", workqueue.Config{})
	require.NoError(s.t, errorOf(q.SubmitSlice(s.t.Context(), make([]string, 9), workqueue.ExpireAfter(time.Second))))
	s.run(3*scrapeInterval, nil)
	s.series, s.scrapes = map[string][]string{}, 0
	for _, limit := range limits {
		require.NoError(s.t, s.client.Admin().SetLimit(s.t.Context(), node.LimitQueueDeadTasks, limit))
		s.run(2*scrapeInterval, nil)
	}
}

// useCertificate gives the client a certificate that is a year old and has so much time left.
func (s *scraped) useCertificate(left time.Duration) {
	leaf := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(left)}
	config, host := &tls.Config{Certificates: []tls.Certificate{{Leaf: leaf}}}, inside.Host(s.client)
	s.t.Cleanup(certfile.Watch(&host.Files, "certificate", host.Logger, func() *tls.Config { return config }))
}

func (s *scraped) lock(name string) *lock.Hold {
	h, err := s.client.Mutex(name).Lock(s.t.Context())
	require.NoError(s.t, err)
	return h
}

func (s *scraped) campaign(name string) *election.Leadership {
	l, err := s.client.Election(name).Campaign(s.t.Context(), nil)
	require.NoError(s.t, err)
	return l
}

// run lets d pass. In each interval it calls step, if that is not nil, and scrapes every node.
func (s *scraped) run(d time.Duration, step func()) {
	for range d / scrapeInterval {
		next := time.Now().Add(scrapeInterval)
		if step != nil {
			step()
		}
		var wg sync.WaitGroup
		for i := range s.pages {
			s.pages[i] = ""
			if n := s.Node(i); n != nil {
				wg.Go(func() { _, s.pages[i] = served(s.t, n, "/metrics") })
			}
		}
		wg.Wait()
		s.scrapes++
		s.store()
		time.Sleep(time.Until(next))
	}
}

// store appends the last scrape to the series. Like Prometheus, it adds the target's labels and
// marks a series that has disappeared as stale.
func (s *scraped) store() {
	for i, page := range s.pages {
		for series, value := range seriesOf(s.t, page) {
			name, labels, _ := strings.Cut(series, "{")
			series = fmt.Sprintf(`%s{job="shop",instance="n%d",%s}`, name, i, strings.TrimSuffix(labels, "}"))
			if s.series[series] == nil {
				s.series[series] = slices.Repeat([]string{"_"}, s.scrapes-1)
			}
			s.series[series] = append(s.series[series], strconv.FormatFloat(value, 'f', -1, 64))
		}
	}
	for series, values := range s.series {
		if len(values) < s.scrapes {
			s.series[series] = append(values, "stale")
		}
	}
}

// overwrite changes a metric in all scrapes but the first two. It is for faults of wall clocks,
// which the nodes of a test share.
func (s *scraped) overwrite(metric, value string) {
	for series, values := range s.series {
		if strings.HasPrefix(series, metric+"{") {
			copy(values[2:], slices.Repeat([]string{value}, len(values)))
		}
	}
}

// expect has promtool evaluate alerts.yml over the recording, and checks that each query has the
// value 1 at the last scrape.
func (s *scraped) expect(t *testing.T, queries ...string) {
	rules, err := filepath.Abs("../alerts.yml")
	require.NoError(t, err)
	var input, checks []object
	for series, values := range s.series {
		input = append(input, object{"series": series, "values": strings.Join(values, " ")})
	}
	for _, query := range queries {
		checks = append(checks, object{
			"expr": query, "eval_time": (time.Duration(s.scrapes-1) * scrapeInterval).String(),
			"exp_samples": []object{{"labels": "{}", "value": 1}},
		})
	}
	doc, err := json.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": scrapeInterval.String(),
		"tests": []object{{"interval": scrapeInterval.String(), "input_series": input, "promql_expr_test": checks}},
	})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(path, doc, 0o600))
	promtool(t, "", "test", "rules", path)
}

// alertFaults has, for each alert, a fault that fires it and no other alert, except one that it implies.
var alertFaults = []struct {
	alert   string
	implies string
	fault   func(s *scraped)
}{
	{alert: "NoRaftLeader", fault: func(s *scraped) {
		s.Isolate(3)
		s.run(time.Minute, nil)
	}},
	{alert: "NoFailureTolerance", fault: func(s *scraped) {
		s.Crash(s.follower)
		s.run(3*time.Minute, nil)
	}},
	{alert: "FrequentRaftElections", fault: func(s *scraped) {
		s.run(4*scrapeInterval, func() {
			s.leader = (s.leader + 1) % 3
			require.NoError(s.t, s.client.Admin().Transfer(s.t.Context(), s.Node(s.leader).Name()))
		})
		s.run(scrapeInterval, nil)
	}},
	{alert: "ReplicaFailed", fault: func(s *scraped) {
		s.Disk(s.follower).Fault(func(vfs.Op) error { return syscall.EIO })
		s.run(2*scrapeInterval, s.work)
		s.Kill(s.follower)
	}},
	{alert: "DiskFull", fault: func(s *scraped) {
		require.NoError(s.t, fillUp(s.t, s.Cluster, s.leader, s.follower))
		s.run(2*scrapeInterval, nil)
	}},
	{alert: "StorageBlocked", fault: func(s *scraped) {
		s.Disk(s.follower).Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite {
				return syscall.ENOMEM
			}
			return nil
		})
		s.run(3*scrapeInterval, s.work)
	}},
	{alert: "SlowDisk", fault: func(s *scraped) {
		slowSyncs(s.Disk(s.follower), 300*time.Millisecond)
		s.run(2*time.Minute, s.work)
	}},
	{alert: "SchedulingDelay", fault: func(s *scraped) {
		s.loads[3].Set(300 * time.Millisecond)
		s.run(3*time.Minute, nil)
	}},
	{alert: "SecondCluster", fault: func(s *scraped) {
		s.run(scrapeInterval, nil)
		s.overwrite("clatter_other_cluster_nodes", "3")
	}},
	{alert: "AddressLost", fault: func(s *scraped) {
		s.run(scrapeInterval, nil)
		s.overwrite("clatter_address_lost", "1")
	}},
	{alert: "DataDirectoryLost", fault: func(s *scraped) {
		s.run(scrapeInterval, nil)
		s.overwrite("clatter_data_directory_lost", "1")
	}},
	{alert: "BackupOld", fault: func(s *scraped) {
		require.NoError(s.t, os.Rename(s.backups, s.backups+".unmounted"))
		s.run(4*time.Minute, nil)
	}},
	{alert: "BackupConflict", fault: func(s *scraped) {
		s.run(scrapeInterval, nil)
		folders, err := os.ReadDir(s.backups)
		require.NoError(s.t, err)
		require.NoError(s.t, os.WriteFile(s.backups+"/"+folders[0].Name()+"/conflict-1.backup", []byte("state"), 0o600))
		s.run(2*time.Minute, nil)
	}},
	{alert: "StandbysMissing", fault: func(s *scraped) {
		require.NoError(s.t, s.client.Leave(s.t.Context()))
		s.Reconfigure(3, func(cfg *node.Config) { cfg.NonVoter = false })
		s.Restart(3)
		defer hang(s.Disk(3))()
		s.run(2*time.Minute, nil)
		require.Equal(s.t, []string{s.Node(3).Name()}, status(s.t, s.Node(s.leader)).MissingStandbys)
	}},
	{alert: "FollowerLagging", fault: func(s *scraped) {
		// Each scrape follows a burst of writes, larger each time, that is still on its way.
		s.SetLink(s.leader, s.follower, memnet.Rule{Delay: 600 * time.Millisecond})
		writes := 1100
		s.run(150*time.Second, func() {
			for range writes {
				put(s.t, s.Node(s.leader), "k", "v")
			}
			writes += 20
			time.Sleep(250 * time.Millisecond) // the leader measures the lag at its ticks
		})
	}},
	{alert: "MemoryNearlyFull", fault: func(s *scraped) {
		require.NoError(s.t, s.client.Admin().SetLimit(s.t.Context(), node.LimitMemoryBytes, 64<<20))
		for i := range 37 {
			put(s.t, s.client, strconv.Itoa(i), strings.Repeat("v", 1<<20))
		}
		s.run(2*time.Minute, nil)
	}},
	{alert: "MemoryStuck", implies: "MemoryNearlyFull", fault: func(s *scraped) {
		require.NoError(s.t, s.client.Admin().SetLimit(s.t.Context(), node.LimitMemoryBytes, 64<<20))
		for i := range 41 {
			put(s.t, s.client, strconv.Itoa(i), strings.Repeat("v", 1<<20))
		}
		s.run(9*time.Minute, nil)
	}},
	{alert: "MemoryAtRisk", fault: func(s *scraped) {
		s.Crash(s.follower)
		require.NoError(s.t, s.BeginWithMemory(s.t.Context(), s.follower, 512<<20, 358<<20))
		require.NoError(s.t, s.client.Admin().SetLimit(s.t.Context(), node.LimitMemoryBytes, 1<<30))
		s.run(time.Minute, nil)
	}},
	{alert: "LimitNearlyReached", fault: func(s *scraped) {
		require.NoError(s.t, s.client.Admin().SetLimit(s.t.Context(), node.LimitKeys, 10))
		for i := range 9 {
			put(s.t, s.client, strconv.Itoa(i), "v")
		}
		s.run(2*time.Minute, nil)
	}},
	{alert: "WallClockWrong", fault: func(s *scraped) {
		s.run(2*time.Minute, nil)
		s.overwrite("clatter_wall_clock_ahead_seconds", "6")
	}},
	{alert: "WallClockWrong", fault: func(s *scraped) {
		s.run(2*time.Minute, nil)
		s.overwrite("clatter_wall_clock_behind_seconds", "6")
	}},
	{alert: "WallClockJumped", fault: func(s *scraped) {
		s.run(scrapeInterval, nil)
		s.overwrite("clatter_wall_clock_jumps_total", "1")
	}},
	{alert: "LockHeldTooLong", fault: func(s *scraped) {
		s.lock("orders/2")
		s.run(6*time.Minute, nil)
	}},
	{alert: "LockAcquisitionsFailing", fault: func(s *scraped) {
		s.run(6*time.Minute, func() {
			h := s.lock("orders/2")
			require.ErrorIs(s.t, errorOf(s.Node(0).Mutex("orders/2").TryLock(s.t.Context())), lock.ErrLocked)
			require.NoError(s.t, h.Unlock(s.t.Context()))
		})
	}},
	{alert: "LockWaitsSlow", fault: func(s *scraped) {
		s.run(6*time.Minute, func() {
			h := s.lock("orders/1")
			time.AfterFunc(2*time.Second, func() { _ = h.Unlock(s.t.Context()) }) // work fails unless this succeeds
			s.work()
		})
	}},
	{alert: "FrequentElections", fault: func(s *scraped) {
		s.run(5*scrapeInterval, func() { require.NoError(s.t, s.campaign("cron").Resign(s.t.Context())) })
	}},
	{alert: "ElectionVacant", fault: func(s *scraped) {
		s.campaign("cron")
		s.Crash(3)
		s.run(90*time.Second, nil)
	}},
	{alert: "BranchInDoubt", fault: func(s *scraped) {
		recoverTwoPhase(s.t, s.client, false, "")
		s.run(150*time.Second, nil)
	}},
	{alert: "BranchLost", fault: func(s *scraped) {
		recoverTwoPhase(s.t, s.client, true, lostBranchRecord)
		s.run(30*time.Second, nil)
	}},
	{alert: "ParticipantUnreachable", fault: func(s *scraped) {
		recoverTwoPhase(s.t, s.client, true, `{"state":"commit","participants":["stock"]}`)
		s.run(150*time.Second, nil)
	}},
	{alert: "QueueBacklog", fault: func(s *scraped) {
		require.NoError(s.t, s.jobs.Pause(s.t.Context()))
		s.work()
		s.run(6*time.Minute, nil)
	}},
	{alert: "TaskAttemptsFailing", fault: func(s *scraped) {
		s.startTask(func(context.Context, *workqueue.Task[string]) error {
			return workqueue.RetryAfter(20*time.Second, syscall.ECONNREFUSED)
		})
		s.run(7*time.Minute, nil)
	}},
	{alert: "TaskRunningTooLong", fault: func(s *scraped) {
		s.startTask(func(ctx context.Context, _ *workqueue.Task[string]) error { return workFor(ctx, time.Hour) })
		s.run(16*time.Minute, nil)
	}},
	{alert: "ShardsNotRunning", fault: func(s *scraped) {
		runShards(s.t, s.client, "tenants", shard.Config{Count: 2, MaxPerNode: 1}, nil)
		s.run(6*time.Minute, nil) // the shard that runs must not count as a lock that is held too long
	}},
	{alert: "CertificateExpiring", fault: func(s *scraped) {
		s.useCertificate(time.Hour)
		s.run(2*time.Minute, nil)
	}},
	{alert: "CertificateInvalid", fault: func(s *scraped) {
		s.useCertificate(scrapeInterval)
		s.run(3*scrapeInterval, nil)
	}},
	{alert: "ReloadFailed", fault: func(s *scraped) {
		path := filepath.Join(s.t.TempDir(), "services.yaml")
		require.NoError(s.t, os.WriteFile(path, []byte("services: []"), 0o600))
		file, err := servicefile.Open(path)
		require.NoError(s.t, err)
		go servicefile.Run(s.t.Context(), s.client, file, slog.New(slog.DiscardHandler))
		require.NoError(s.t, os.Truncate(path, 0))
		s.run(3*time.Minute, nil)
	}},
	{alert: "OutboxBacklog", fault: func(s *scraped) {
		outboxWithARow(s.t, s.client)
		s.run(3*time.Minute, nil)
	}},
	{alert: "OutboxUnreadable", fault: func(s *scraped) {
		_, db := outboxWithARow(s.t, s.client)
		require.NoError(s.t, errorOf(db.Exec("DROP TABLE clatter_outbox")))
		s.run(2*time.Minute, nil)
	}},
	{alert: "OutboxRowsParked", fault: func(s *scraped) {
		box, _ := outboxWithARow(s.t, s.client)
		go func() { _ = box.Run(s.t.Context()) }()
		s.run(2*scrapeInterval, nil)
	}},
	{alert: "ScheduleOverdue", fault: func(s *scraped) {
		q := leaveQueue(s.t, s.client, "full", workqueue.Config{MaxReady: 1})
		require.NoError(s.t, errorOf(q.Submit(s.t.Context(), "job", workqueue.Delay(time.Hour))))
		require.NoError(s.t, q.Cron(s.t.Context(), "report", workqueue.Every(10*time.Second), time.Time.String, workqueue.RunOnce))
		s.run(4*time.Minute, nil)
	}},
	{alert: "TasksLostTogether", fault: func(s *scraped) { s.loseTasksTogether(workqueue.Durable) }},
	{alert: "TasksLostTogether", fault: func(s *scraped) { s.loseTasksTogether(workqueue.Volatile) }},
	{alert: "DeadTasksNearLimit", fault: func(s *scraped) { s.limitDeadTasks(10) }},
	{alert: "DeadTasksDropped", fault: func(s *scraped) { s.limitDeadTasks(5, 100) }},
	{alert: "TasksFailed", fault: func(s *scraped) {
		id, err := s.jobs.Submit(s.t.Context(), "job", workqueue.Delay(time.Hour))
		require.NoError(s.t, err)
		require.NoError(s.t, s.jobs.Cancel(s.t.Context(), id, "not needed"))
		s.run(2*scrapeInterval, nil)
	}},
}

func TestMonitoringFiresEveryAlert(t *testing.T) {
	rules, err := os.ReadFile("../alerts.yml")
	require.NoError(t, err)
	untested := map[string]bool{}
	for _, alert := range regexp.MustCompile(`alert: Clatter(\w+)`).FindAllStringSubmatch(string(rules), -1) {
		untested[alert[1]] = true
	}
	for _, c := range alertFaults {
		delete(untested, c.alert)
		t.Run(c.alert, func(t *testing.T) {
			t.Parallel()
			others := fmt.Sprintf(`ALERTS{alertstate="firing",alertname!~"Clatter(%s|%s)"}`, c.alert, c.implies)
			record(t, c.fault).expect(t,
				fmt.Sprintf(`count(ALERTS{alertstate="firing",alertname="Clatter%s"}) > bool 0`, c.alert),
				others+" or absent(count("+others+"))")
		})
	}
	require.Empty(t, slices.Sorted(maps.Keys(untested)), "alerts without a fault")
}

func TestMonitoringNamesTheSizesForTheSmallestReplica(t *testing.T) {
	rules, err := filepath.Abs("../alerts.yml")
	require.NoError(t, err)
	var tests []object
	for limit, advice := range map[string]string{
		"160432128": "Add memory, or set memory_bytes to at most 160432128.",
		"0":         "Add memory, because not even the lowest memory_bytes fits.",
	} {
		alert := object{"exp_labels": object{"job": "shop", "severity": "warning"}, "exp_annotations": object{
			"runbook_url": "https://github.com/clatter-go/clatter/blob/main/docs/runbooks/out-of-memory.md#the-state-can-outgrow-a-node",
			"summary":     "The state of shop can outgrow the memory of a voter or standby.",
			"description": advice + " Run 'clatter doctor' first, because a backlog may have to drain before it fits that limit.",
		}}
		tests = append(tests, object{
			"interval": "1m",
			"input_series": []object{
				{"series": `clatter_memory_at_risk{job="shop",instance="killed"}`, "values": "1 stale"},
				{"series": `clatter_memory_advised_limit_bytes{job="shop",instance="killed"}`, "values": limit + " stale"},
				{"series": `clatter_memory_advised_gomemlimit_bytes{job="shop",instance="killed"}`, "values": "375390208 stale"},
				{"series": `clatter_memory_advised_limit_bytes{job="shop",instance="large"}`, "values": "900000000+0x3"},
			},
			"alert_rule_test": []object{{"eval_time": "2m", "alertname": "ClatterMemoryAtRisk", "exp_alerts": []object{alert}}},
		})
	}
	doc, err := json.Marshal(object{"rule_files": []string{rules}, "tests": tests})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(path, doc, 0o600))
	promtool(t, "", "test", "rules", path)
}

func TestMonitoringNamesWhatHoldsAStuckCluster(t *testing.T) {
	rules, err := filepath.Abs("../alerts.yml")
	require.NoError(t, err)
	firing := []object{{
		"exp_labels": object{"job": "shop", "severity": "critical", "holder": "queue", "holder_name": `a"b`},
		"exp_annotations": object{
			"runbook_url": "https://github.com/clatter-go/clatter/blob/main/docs/runbooks/full-cluster.md#if-the-cluster-is-stuck",
			"summary":     `The cluster shop is stuck: its memory is full and does not drain. 40MiB are held by queue "a\"b".`,
			"description": "Start missing workers, or raise memory_bytes if all voters and standbys have the memory, before you delete anything. " +
				"'clatter doctor' has the commands; see docs/runbooks/full-cluster.md.",
		},
	}}

	doc, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{{
		"interval": "30s",
		"input_series": []object{
			{"series": `clatter_memory_stuck_bytes{job="shop",instance="n0",holder="queue",holder_name="a\"b"}`, "values": "41943040+0x3 stale"},
			{"series": `clatter_state_stale{job="shop",instance="n0"}`, "values": "0 0 1 0 0 0 0"},
			{"series": `clatter_memory_stuck_bytes{job="shop",instance="isolated",holder="keys"}`, "values": "1+0x6"},
			{"series": `clatter_state_stale{job="shop",instance="isolated"}`, "values": "1+0x6"},
		},
		"alert_rule_test": []object{
			{"eval_time": "1m", "alertname": "ClatterMemoryStuck", "exp_alerts": firing}, // during an election
			{"eval_time": "3m", "alertname": "ClatterMemoryStuck"},
		},
	}}})
	require.NoError(t, err)

	path := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(path, doc, 0o600))
	promtool(t, "", "test", "rules", path)
}

// recordHealthy runs work with a long leadership, a few busy locks and one change of the Raft leader.
// One voter's host is fully used, and it is far later for a few seconds.
func recordHealthy(t *testing.T) *scraped {
	return record(t, func(s *scraped) {
		s.campaign(`a "b" \ ü/1`)
		require.NoError(s.t, s.client.Admin().Transfer(s.t.Context(), s.Node(s.follower).Name()))
		busy := &s.loads[(s.follower+1)%3]
		busy.Set(time.Second)
		time.Sleep(8 * time.Second)
		s.run(scrapeInterval, func() { time.AfterFunc(time.Second, func() { busy.Set(40 * time.Millisecond) }) })
		s.run(7*time.Minute, func() {
			for range 5 {
				s.work()
			}
			h := s.lock("orders/2")
			require.ErrorIs(s.t, errorOf(s.client.Mutex("orders/2").TryLock(s.t.Context())), lock.ErrLocked)
			require.NoError(s.t, h.Unlock(s.t.Context()))
		})
	})
}

func TestMonitoringOfAHealthyCluster(t *testing.T) {
	s := recordHealthy(t)
	t.Run("promtool accepts the metrics", func(t *testing.T) {
		for _, page := range s.pages {
			require.Contains(t, page, "clatter_node_info")
			promtool(t, page, "check", "metrics")
		}
	})
	t.Run("promtool accepts the rules", func(t *testing.T) {
		promtool(t, "", "check", "rules", "--lint-fatal", "../alerts.yml")
	})
	t.Run("no alert is ever pending or firing", func(t *testing.T) {
		s.expect(t, "count_over_time(ALERTS[1h]) or absent(count_over_time(ALERTS[1h]))")
	})
	t.Run("every query of the dashboard has data", func(t *testing.T) {
		doc, err := os.ReadFile("../grafana.json")
		require.NoError(t, err)
		var dashboard struct {
			Panels []struct{ Targets []struct{ Expr string } }
		}
		require.NoError(t, json.Unmarshal(doc, &dashboard))
		variables := strings.NewReplacer("$job", "shop", "$instance", ".*", "$__rate_interval", "1m")
		var queries []string
		for _, panel := range dashboard.Panels {
			for _, target := range panel.Targets {
				queries = append(queries, "count("+variables.Replace(target.Expr)+") > bool 0")
			}
		}
		require.NotEmpty(t, queries)
		s.expect(t, queries...)
	})
}
