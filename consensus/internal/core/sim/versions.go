package sim

import (
	"math/rand/v2"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// versionPlan says which rules of the state machine a run uses. They are set through the log, as in
// production, so the commands that set them meet the run's faults.
type versionPlan struct {
	initial, final int    // cluster versions; equal in a run without an upgrade
	upgradeAt      int    // the step from which leaders propose the final version
	batch          uint64 // Bounds.Slice; 0 keeps the default, which no run exhausts
	batchSet       bool
}

// versionStats counts what the reference machine applied, rather than what was planned.
type versionStats struct {
	Entries   [version.Newest]int // by cluster version, from 1
	Upgrades  int                 // in mid-run, while a lock was held
	Backlogs  int                 // entries that left a backlog (protocol 37)
	Deferred  int                 // holds that a Resume left to later entries (protocol 2)
	Batches   int                 // commands with several parts
	WallJumps int                 // steps of the wall clock that the machine reported
}

// drawVersions uses a random stream of its own, so that a new version changes no other choice of a seed.
func drawVersions(cfg *Config) versionPlan {
	rnd := rand.New(rand.NewPCG(cfg.Seed, 0x76657273696f6e))
	p := versionPlan{initial: version.First + rnd.IntN(version.Newest), batch: []uint64{0, 1, 1, 1, 2, 10}[rnd.IntN(6)]}
	p.final = p.initial
	if p.initial < version.Newest && cfg.Steps > 0 && rnd.IntN(3) > 0 {
		p.final += 1 + rnd.IntN(version.Newest-p.initial)
		p.upgradeAt = cfg.Steps/8 + rnd.IntN(cfg.Steps/2+1)
	}
	if cfg.retaining { // older versions only precede an upgrade
		p.final = version.Newest
	}
	return p
}

// drawHeadroom returns the headroom of a command, at any cluster version. It may be a level that does
// not exist. Like drawVersions, it changes no other choice of a seed.
func (c *client) drawHeadroom(seq uint64) command.Headroom {
	return command.Headroom(rand.NewPCG(c.w.cfg.Seed+uint64(c.at), seq).Uint64() % uint64(command.OperatorHeadroom+2))
}

// raiseVersion makes a leader propose the version that is due, once in each term.
func (n *node) raiseVersion() {
	plan := &n.w.versions
	to := plan.initial
	if n.w.stats.Steps >= plan.upgradeAt {
		to = plan.final
	}
	next := versionProposal{n.rep.Term(), to}
	// Without clients there is no state that a version could affect.
	if len(n.w.clients) == 0 || n.machine.Version() >= to || !n.rep.Serving() || n.quiet || n.raised == next {
		return
	}
	if n.rep.Enqueue(replica.Prompt, encode(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: uint64(to)})) {
		n.raised = next
		n.queued[replica.Prompt] = append(n.queued[replica.Prompt], request{})
	}
}

// versionProposal identifies an OpVersion that a leader has queued.
type versionProposal struct {
	term uint64
	to   int
}

// shrinkBatch sets the run's cleanup batch once the cluster version has one. Every client tries until
// one is answered.
func (c *client) shrinkBatch() {
	plan := &c.w.versions
	if plan.batch == 0 || plan.batchSet || c.w.check.machine.Version() < version.Second {
		return
	}
	c.pending++
	c.do(command.OpBounds, &command.Bounds{Slice: plan.batch}, func(r command.Result) {
		c.pending--
		if r.Code != command.OK {
			c.w.fail("client %d cannot set the cleanup batch: %+v", c.at, r)
		}
		plan.batchSet = true
	})
}

// hasBacklog reports whether the last entry left cleanup to later ones (protocol 37).
func hasBacklog(m *machine.Machine) bool {
	due, some := m.NextDue()
	return m.Version() >= version.Second && some && due <= m.Clock()
}

// countVersion records the rules under which an entry was applied. before is the version that it found.
func (c *checker) countVersion(before int, out *command.Outcome) {
	s, now := &c.w.stats.Versions, c.machine.Version()
	s.Entries[now-version.First]++
	if now > max(before, c.w.versions.initial) && len(c.locks.held) > 0 {
		s.Upgrades++
	}
	if hasBacklog(c.machine) {
		s.Backlogs++
	}
	if out.WallJump != 0 {
		s.WallJumps++
	}
}
