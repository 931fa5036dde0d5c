package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// Engine is a node's part in the consensus: the founding, a replica where the node
// is a voter, and the Client.
type Engine struct {
	cfg     config.Config
	store   *bootstrap.Store
	founder *bootstrap.Bootstrapper
	client  *client.Client
	driver  client.Driver
	server  *voter.Server
	hint    *protocol.LeaderHint

	ctx    context.Context // ends at Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	blocked blocked

	seedDelay   atomic.Pointer[string]           // see localstate.Replica.Explain
	suspendedBy atomic.Pointer[suspensionReport] // nil unless another node leads and serves no calls
	backupStore atomic.Pointer[localstate.Store]
	census      census
	lineage     lineages
	rivalry     rivalry

	restoreAllowed atomic.Pointer[time.Time] // when an operator has last allowed the restore of the backup store

	told atomic.Pointer[voter.Members] // the seats, as a voter told a node outside the group; nil before

	reported atomic.Pointer[quorumReport] // the last answer to the health check; nil before
	delays   delays

	versions    config.Versions
	versionRead atomic.Bool // Ready has read the version once
	departure   departure

	raiseObstacle atomic.Pointer[string] // why the leader has last refused to raise the cluster to version.Oldest

	votersSetting int // Config.Voters as given: 0 if it is not set

	redundancy redundancy

	erasure erasureWatch

	entry chan struct{} // held while the replica is opened or retired; not a mutex, because its holder may sleep

	mu      sync.Mutex          // guards what follows
	voter   *voter.Voter        // nil while this node has no replica
	err     error               // why the replica serves nothing any more
	said    config.Announcement // what gossip was told last
	changes chan struct{}       // closed and replaced when voter or its office changes
}

// Start opens the directory, begins to found or to join, and returns at once: the
// Client's calls wait until there is a cluster. ctx is not kept. Handlers are
// registered on the Transport once, so that one Transport serves one Engine.
//
// A directory that was used before is checked in full: a damaged log or snapshot is
// a *[consensus.DamagedError] here, with its file and offset, and is never served from.
func Start(ctx context.Context, cfg config.Config) (*Engine, error) {
	votersSetting := cfg.Voters
	if err := config.Check(&cfg); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	dir, fsys := cfg.Dir, cfg.FS
	if dir == "" {
		dir, fsys = "memory", vfs.NewVolatile()
	}
	if fsys == nil {
		fsys = vfs.OS()
	}
	s, err := bootstrap.OpenStore(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("start consensus: %w", err)
	}
	e := &Engine{cfg: cfg, store: s, hint: protocol.NewLeaderHint(), votersSetting: votersSetting, changes: make(chan struct{})}
	e.entry = make(chan struct{}, 1)
	vet := applyPermissions(&e.cfg)
	e.redundancy.restored = make(chan struct{})
	e.ctx, e.cancel = context.WithCancel(context.WithoutCancel(ctx))
	e.rivalry.superseded, e.rivalry.supersede = context.WithCancelCause(context.Background())
	id, err := s.Resume(cfg.Logger, wal.Exists)
	if err != nil {
		_ = s.Close()
		return nil, fmt.Errorf("start consensus: %w", err)
	}
	_, e.versions.Level = cfg.Transport.Versions()
	e.versions.StartedEmpty = id.State.Decided == nil
	e.versions.Fresh.Store(e.versions.StartedEmpty)
	e.founder = bootstrap.New(&e.cfg, s, id, e.enter)
	e.founder.OnShortage = func(err error) { e.storageWaits("the identity", err) }
	e.client, e.driver = client.New(e.ctx, &e.cfg, e.hint, host{e})
	e.server = voter.NewServer(&e.cfg, votersSetting, e.hint, &e.versions, host{e})
	e.handle()
	if err := e.enter(); err != nil && !vfs.IsShortage(err) { // that is waited for below
		return nil, fmt.Errorf("start consensus: %w", errors.Join(err, e.Close()))
	}
	e.wg.Go(func() { e.live(e.ctx, id.State.Decided == nil) })
	e.wg.Go(func() { e.driver.Run(e.ctx) })
	e.wg.Go(func() { e.mind(e.ctx) })
	e.wg.Go(func() { e.trackVersion(e.ctx) })
	e.wg.Go(func() { e.pollVersion(e.ctx) })
	if !e.cfg.NonVoter { // so that no client or command raises a cluster unasked
		e.wg.Go(func() { e.raiseToOldest(e.ctx) })
	}
	e.wg.Go(func() { e.checkHealth(e.ctx) })
	e.wg.Go(func() { e.followSuspension(e.ctx) })
	if vet != nil {
		e.wg.Go(func() { vet(e.ctx) })
	}
	if cfg.OnLeader != nil {
		e.wg.Go(func() { e.reportLeader(e.ctx) })
	}
	return e, nil
}

// handle registers what peers ask of this node. All of it answers from the start on,
// also where there is no replica: a refusal sends the caller on to the next voter, and
// silence would cost it a timeout.
func (e *Engine) handle() {
	t := e.cfg.Transport
	e.founder.Handle(t)
	e.server.Handle(t)
	t.Answer(voter.MethodInvite, e.answerInvite)
	t.Answer(methodHealth, e.answerHealth)
	t.Answer(methodCensus, e.answerCensus)
	t.Answer(methodConfirmLoss, e.answerConfirmLoss)
	t.Answer(methodAllowRestore, e.answerAllowRestore)
	t.Answer(methodMeet, e.answerMember)
	t.AnswerAt(e.answerMeeting)
}

// live takes the node from fresh to formed, then keeps its announcement current. A node that
// belongs to a cluster skips the first part for ever: it never founds again (F1).
func (e *Engine) live(ctx context.Context, fresh bool) {
	e.announce()
	if e.founder.Genesis() == nil {
		e.founder.Run(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	g := e.founder.Genesis()
	// After a wrong or unset Dir on every node, this line is the only sign that the stored data is not in use.
	if fresh && !e.storeDecidesLineage() && len(g.Voters) > 1 && g.Has(e.founder.Identity().RaftID) {
		if e.cfg.Dir == "" {
			e.cfg.Logger.Info("consensus: Dir is not set, so a new, empty cluster was bootstrapped in memory", "node", e.cfg.Name)
		} else {
			e.cfg.Logger.Info("consensus: the data directory held no cluster, so a new, empty one was bootstrapped", "node", e.cfg.Name, "dir", e.cfg.Dir)
		}
	}
	if err := e.enter(); err != nil { // here and not there, because the founder is to campaign
		e.wg.Go(func() { e.enterLater(ctx) })
	}
	e.wg.Go(func() { e.trackRedundancy(ctx, fresh) })
	if e.cfg.ReviveAfter > 0 {
		e.wg.Go(func() { e.seekOtherGroups(ctx) })
	}
	if e.cfg.Dir == "" && !e.cfg.NonVoter && e.cfg.ReviveAfter > 0 {
		e.wg.Go(func() { e.watchForLoss(ctx) })
	}
	// One node spreads the decision. If all did, all would ask for votes at once,
	// and none might get enough.
	if e.founder.Proposed(g) {
		e.wg.Go(func() { e.founder.Broadcast(ctx, g, e.campaign) })
	}
	for ctx.Err() == nil {
		changed := e.changed()
		e.announce()
		wait.Await(ctx, wait.Forever, changed, nil)
	}
}

// enterLater starts the replica once a shortage is over. The others can do without it until then.
func (e *Engine) enterLater(ctx context.Context) {
	if err := e.outlast(ctx, "the start of the replica", e.enter); err != nil {
		e.cfg.Logger.Error("consensus: this node has no replica", "err", err)
	}
}

// campaign spares a new cluster the election timeout, which is most of the time to its first write.
func (e *Engine) campaign() {
	if v := e.replica(); v != nil {
		v.Campaign()
	}
}

// enter starts the replica of a node that has a seat, as far as it knows: one of the
// founding, or one that it has spoken under. It may be called again.
func (e *Engine) enter() error { return e.enterAs(0) }

// enterAs is enter for a newcomer, too, that the leader has given a seat under that
// raft id.
func (e *Engine) enterAs(invited uint64) error {
	e.entry <- struct{}{}
	defer func() { <-e.entry }()
	g, id := e.founder.Genesis(), e.founder.Identity()
	e.mu.Lock()
	err, done := e.err, e.voter != nil || e.ctx.Err() != nil
	if !done { // Close waits for it, also if it is a handler of the Transport that makes the log
		e.wg.Add(1)
		defer e.wg.Done()
	}
	e.mu.Unlock()
	if err != nil || done || g == nil || !g.Has(id.RaftID) && !id.Started && id.RaftID != invited {
		return err
	}
	var v *voter.Voter
	if err = e.founder.SaveIdentity(); err == nil {
		v, err = e.server.Open(e.store, g, id) // reads the whole log: not under e.mu
	}
	if err == nil {
		// On disk before the first message can leave: from now on this id is dead
		// without its log (protocol 14).
		if err = e.founder.MarkStarted(); err != nil {
			_ = v.Discard()
		}
	}
	if vfs.IsShortage(err) { // nothing has begun, so this can be tried again
		e.storageWaits("the start of the replica", err)
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case err != nil:
		e.err = fmt.Errorf("open the replica: %w", voter.AsDamaged(err))
		e.broadcast() // gossip then tells the leader to choose another node
		return e.err
	// Closed while the log was read, and Close has not seen this replica.
	case e.ctx.Err() != nil:
		return errors.Join(consensus.ErrClosed, v.Discard())
	}
	e.voter = v
	v.Start()
	e.broadcast()
	return nil
}

// background runs fn on a goroutine that Close waits for; false: the engine is closed.
// It looks under the lock that Close takes first: otherwise a goroutine could begin
// after Close has counted them.
func (e *Engine) background(fn func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ctx.Err() != nil {
		return false
	}
	e.wg.Go(fn)
	return true
}

// broadcast wakes those who wait for changed. e.mu is held.
func (e *Engine) broadcast() {
	close(e.changes)
	e.changes = make(chan struct{})
}

// changed returns a channel that is closed when the replica starts, wins or loses
// an election, or ends.
func (e *Engine) changed() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changes
}

func (e *Engine) wake() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.broadcast()
}

// fail keeps the first error that ended the replica. Those that follow are its consequences.
func (e *Engine) fail(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err == nil {
		e.err = voter.ExplainPanic(e.cfg.Logger, err, e.cfg.Dir != "")
	}
	if e.err == nil {
		e.err = voter.AsDamaged(err)
		e.cfg.Logger.Error("consensus: the replica serves nothing any more; fix the cause, and restart the node on the same directory", "err", err)
	}
	e.broadcast()
}

// replica returns the running replica of this node, or nil.
func (e *Engine) replica() *voter.Voter {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return nil
	}
	return e.voter
}

// Err returns why this node's replica has ended for good: a write that failed, a
// damaged log, a bug in clatter. The Client still works through other voters.
func (e *Engine) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// Client returns the node's way to the cluster.
func (e *Engine) Client() *client.Client { return e.client }

// Ready returns when the cluster is founded, a majority of its voters is connected
// and, on a voter, everything that was decided before the call is applied here. If
// ctx ends before that, the error says what is missing. A node whose replica has ended
// is not ready, although its Client works: the error is that of [Engine.Err].
//
// The first time, it also waits until the redundancy that this node stands for is back: the vote of
// its predecessor, a vacant vote, or on a node without state a voter that is down. If the only voter has
// no directory, it waits until a standby has the state.
//
// The cluster has at least version.Oldest by then, and a new cluster whose nodes all run this build has the newest.
func (e *Engine) Ready(ctx context.Context) error {
	if err := e.current(ctx); err != nil || e.rivalry.superseded.Err() != nil {
		return cmp.Or(context.Cause(e.rivalry.superseded), err)
	}
	if err := e.awaitOldest(ctx); err != nil {
		return err
	}
	if err := e.awaitRedundancy(ctx); err != nil {
		return err
	}
	return e.settleVersion(ctx)
}

// current waits for a quorum, and for this node's replica to catch up.
func (e *Engine) current(ctx context.Context) error {
	for v := e.replica(); v != nil; v = e.replica() {
		if e.ctx.Err() != nil {
			return fmt.Errorf("ready: %w", consensus.ErrClosed)
		}
		err := v.Barrier(ctx)
		// A replica that is out of touch for a moment says that it has stopped, too.
		if !errors.Is(err, protocol.ErrStopped) && !errors.Is(err, consensus.ErrOverloaded) {
			return e.unready(ctx, err)
		}
		if !wait.Sleep(ctx, e.cfg.Pace.Tick) {
			return e.unready(ctx, ctx.Err())
		}
	}
	if err := e.Err(); err != nil {
		return err
	}
	// Any read does: only a leader with a majority answers it.
	_, err := ask.Ping().From(ctx, e.client)
	return err
}

func (e *Engine) unready(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if why := e.why(); why != nil {
		return outcome.NoQuorum(ctx, "ready", why)
	}
	return outcome.StillWaiting(ctx, "ready", e.unreadyReason())
}

// Resign hands the raft leadership to the most current other voter and returns when
// this node does not lead any more. It is nil at once on a node that does not lead,
// and on the only voter.
func (e *Engine) Resign(ctx context.Context) error {
	for {
		changed := e.changed()
		v := e.replica()
		if v == nil || v.SoleVoter() || v.Leader() == nil {
			return nil
		}
		v.Resign()
		wait.Await(ctx, e.cfg.Pace.ElectionTimeout(), changed, nil) // then raft gives a transfer up
		if ctx.Err() != nil {
			return fmt.Errorf("resign: %w", context.Cause(ctx))
		}
	}
}

// Close ends every call with ErrClosed, then the replica and all goroutines. What
// was acknowledged is on disk. The Transport stays open, its handlers refuse.
func (e *Engine) Close() error {
	e.mu.Lock()
	v, ended := e.voter, e.ctx.Err() != nil
	e.cancel()
	e.mu.Unlock()
	if ended {
		return nil
	}
	e.founder.Close()
	e.driver.Close()
	var err error
	if v != nil {
		err = v.Stop()
	}
	e.wg.Wait()
	// The lock on the directory goes last: the next process must not find this one writing.
	return errors.Join(err, e.store.Close())
}

// hash names the cluster on every stream and in every question; it is all zero before the founding.
func (e *Engine) hash() (h [protocol.HashSize]byte) {
	if g := e.founder.Genesis(); g != nil {
		h = g.Hash()
	}
	return h
}

func nameOf(g *founding.Genesis, id uint64) string {
	for _, v := range g.Voters {
		if v.ID == id {
			return v.Name
		}
	}
	return ""
}

// announce tells gossip what this node is now, and only if that is news: each announcement
// is passed on to every node.
func (e *Engine) announce() {
	a := e.founder.Announcement()
	a.NonVoter, a.Sick = e.cfg.NonVoter, e.Err() != nil
	a.Voters = uint8(min(e.votersSetting, math.MaxUint8))
	e.announceVersion(&a)
	if v := e.replica(); v != nil {
		a.Voter = v.Votes()
		if o := v.Leader(); o != nil {
			a.Leader, a.Term = true, o.Term()
		}
	}
	e.mu.Lock()
	same := a == e.said
	e.said = a
	e.mu.Unlock()
	if !same {
		// Without the lock: live alone comes here, so that no announcement overtakes another.
		e.cfg.Roster.Announce(a)
	}
}
