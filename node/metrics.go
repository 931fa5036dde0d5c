package node

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
)

// metric is one number of a report, by the naming rules of Prometheus: units and _total are
// part of the name. What only grows is a counter.
type metric[T any] struct {
	kind, name, help string
	of               func(T) float64
}

var nodeMetrics = []metric[*Report]{
	{"gauge", "clatter_raft_leader_known", "1 while this node is in touch with a raft leader.", func(r *Report) float64 { return truth(r.Raft.Leader != "") }},
	{"gauge", "clatter_raft_leads", "1 on the node that leads the raft.", func(r *Report) float64 { return truth(r.Raft.Leader == r.Node) }},
	{"counter", "clatter_raft_term_total", "Raft's term, which grows with every election.", func(r *Report) float64 { return float64(r.Raft.Term) }},
	{"gauge", "clatter_raft_voters", "Nodes that vote.", func(r *Report) float64 { return float64(len(r.Raft.Voters)) }},
	{"gauge", "clatter_raft_standbys", "Nodes that hold a standby slot, running or not.", func(r *Report) float64 { return float64(len(r.Raft.Standbys)) }},
	{"gauge", "clatter_raft_tolerates", "Further voters that may fail before calls wait; 0 while no leader is known.", func(r *Report) float64 { return float64(r.Raft.Tolerates) }},
	{"counter", "clatter_raft_applied_total", "Log entries applied by the replica of this node, which may have none.", func(r *Report) float64 { return float64(r.Raft.Applied) }},
	{"gauge", "clatter_raft_replica_failed", "1 when the replica of this node has ended for good, as on a damaged disk.", func(r *Report) float64 { return truth(r.Err != "") }},
	{"gauge", "clatter_raft_disk_full", "1 while the log, or a snapshot, finds no space on the disk of this node.", func(r *Report) float64 { return truth(r.Raft.DiskFull) }},
	{"gauge", "clatter_cluster_version", "The cluster version, or 0 until this node has heard it.", func(r *Report) float64 { return float64(r.Raft.ClusterVersion) }},
	{"gauge", "clatter_build_level", "The highest cluster version that the build of this node supports.", func(r *Report) float64 { return float64(r.Raft.BuildLevel) }},
}

var stateMetrics = []metric[*State]{
	{"counter", "clatter_clock_seconds_total", "Cluster time, which stands while there is no quorum.", func(s *State) float64 { return s.Clock.Seconds() }},
	{"gauge", "clatter_wall_clock_ahead_seconds", "How far the leader's wall clock is ahead of this node's, at least.", func(s *State) float64 { return s.WallClock.Ahead.Seconds() }},
	{"gauge", "clatter_wall_clock_behind_seconds", "How far the leader's wall clock is behind earlier readings in the log.", func(s *State) float64 { return s.WallClock.Behind.Seconds() }},
	{"counter", "clatter_wall_clock_jumps_total", "Steps of the leader's wall clock of more than 5 s that no outage explains.", func(s *State) float64 { return float64(s.WallClock.Jumps) }},
	{"gauge", "clatter_locks", "Locks that somebody has or waits for.", func(s *State) float64 { return float64(s.Locks.Used) }},
	{"gauge", "clatter_semaphores", "Semaphores that somebody has permits of or waits for.", func(s *State) float64 { return float64(s.Semaphores.Used) }},
	{"gauge", "clatter_elections", "Elections that somebody leads or stands for.", func(s *State) float64 { return float64(s.Elections.Used) }},
	{"gauge", "clatter_sessions", "Open sessions.", func(s *State) float64 { return float64(s.Sessions.Total) }},
}

var limitMetrics = []metric[LimitUsage]{
	{"gauge", "clatter_limit_max", "A limit of the cluster. Calls fail at a hard one; the others drop old records.", func(l LimitUsage) float64 { return float64(l.Max) }},
	{"gauge", "clatter_limit_used", "Usage of a limit; the highest one if the limit is for each session, name or queue.", func(l LimitUsage) float64 { return float64(l.Used) }},
}

var queueMetrics = []metric[*QueueReport]{
	{"counter", "clatter_queue_succeeded_total", "Tasks of a durable queue that were ever done or discarded.", func(q *QueueReport) float64 { return float64(q.Succeeded) }},
	{"counter", "clatter_queue_failed_total", "Tasks that were ever dead or cancelled.", func(q *QueueReport) float64 { return float64(q.Failed) }},
	{"gauge", "clatter_queue_paused", "1 while the queue is paused.", func(q *QueueReport) float64 { return truth(q.Paused) }},
	{"gauge", "clatter_queue_oldest_ready_seconds", "Longest time that a task has been ready.", func(q *QueueReport) float64 { return q.Oldest.Seconds() }},
}

// metrics writes a report in the text format of Prometheus 0.0.4.
func (r *Report) metrics() []byte {
	var t exposition
	t.family("gauge", "clatter_node_info", "Always 1; the labels say who this is.")
	t.sample(1, "cluster", r.Cluster, "node", r.Node, "addr", r.Addr)
	count := map[membership.State]int{}
	for _, m := range r.Members.First {
		count[m.State]++
	}
	t.family("gauge", "clatter_members", "Nodes that this node lists, itself among them, 1000 at most.")
	for _, s := range []membership.State{membership.StateAlive, membership.StateLeaving, membership.StateFailed} {
		t.sample(float64(count[s]), "state", s.String())
	}
	for _, m := range nodeMetrics {
		t.family(m.kind, m.name, m.help)
		t.sample(m.of(r))
	}
	levels := map[int]int{}
	for _, level := range r.Raft.BuildLevels {
		levels[level]++
	}
	t.family("gauge", "clatter_members_by_build_level", "Living members, this node included, whose build supports cluster versions up to level.")
	for _, level := range slices.Sorted(maps.Keys(levels)) {
		t.sample(float64(levels[level]), "level", strconv.Itoa(level))
	}
	t.family("gauge", "clatter_raft_follower_lag", "At the leader: log entries that a follower in touch lacks.")
	for _, name := range slices.Sorted(maps.Keys(r.Raft.Lag)) {
		t.sample(float64(r.Raft.Lag[name]), "follower", name)
	}
	t.family("gauge", "clatter_state_stale", "1 while no quorum is in reach: the metrics of the shared state are old or absent.")
	t.sample(truth(r.State == nil || r.State.Stale))
	if r.State != nil {
		r.State.metrics(&t)
	}
	return t.text
}

// metrics tells of each queue, and only how many locks and elections there are: each name would be
// another series at whoever collects them, and there may be a million.
func (s *State) metrics(t *exposition) {
	for _, m := range stateMetrics {
		t.family(m.kind, m.name, m.help)
		t.sample(m.of(s))
	}
	for _, m := range limitMetrics {
		t.family(m.kind, m.name, m.help)
		for _, l := range s.Limits {
			t.sample(m.of(l), "limit", string(l.Name), "hard", strconv.FormatBool(l.Hard))
		}
	}
	t.family("gauge", "clatter_queue_tasks", "Tasks of a durable queue.")
	for _, q := range s.Queues.First {
		for _, in := range []struct {
			state string
			tasks int
		}{
			{"ready", q.Ready}, {"scheduled", q.Scheduled}, {"waiting", q.Waiting}, {"running", q.Running},
			{"retry", q.Retry}, {"dead", q.Dead}, {"done", q.Done},
		} {
			t.sample(float64(in.tasks), "queue", q.Name, "state", in.state)
		}
	}
	for _, m := range queueMetrics {
		t.family(m.kind, m.name, m.help)
		for i := range s.Queues.First {
			t.sample(m.of(&s.Queues.First[i]), "queue", s.Queues.First[i].Name)
		}
	}
}

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// exposition is text that grows: a family, and then its samples.
type exposition struct {
	text []byte
	name string // of the family
}

func (t *exposition) family(kind, name, help string) {
	t.name = name
	t.text = fmt.Appendf(t.text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

// sample adds a line; labels are names and values in turn.
func (t *exposition) sample(v float64, labels ...string) {
	t.text = append(t.text, t.name...)
	sep := byte('{')
	for i := 0; i < len(labels); i += 2 {
		t.text = append(t.text, sep)
		t.text = append(t.text, labels[i]+`="`+labelValue(labels[i+1])+`"`...)
		sep = ','
	}
	if len(labels) > 0 {
		t.text = append(t.text, '}')
	}
	t.text = append(strconv.AppendFloat(append(t.text, ' '), v, 'f', -1, 64), '\n')
}

// labelValue escapes a label. The format requires UTF-8, and can escape no control character but the
// newline. Any other value keeps its exact text, so that two valid names never share a series.
func labelValue(s string) string {
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		lines := strings.Split(s, "\n")
		for i := range lines {
			lines[i] = display.Text(lines[i])
		}
		s = strings.Join(lines, "\n")
	}
	return quoter.Replace(s)
}

// quoter writes what may not stand in the value of a label as it is.
var quoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
