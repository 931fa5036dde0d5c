package membership

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// The detector counts time in ticks, so that the time during which this process was paused is
// not held against its peers.
const (
	ticksPerProbe = 4 // a tick is this fraction of the probe interval

	missedProbeTicks = 2 // the silence that a late probe or an unheard successor stands for
	alarmTicks       = 6 // the silence after which all members are checked and alerted
	alarmEvery       = 2 // ticks between repetitions of an alarm
	streamTicks      = 3 // unanswered rounds of pings before a stream is tried
	confirmTicks     = 4 // unanswered rounds of pings that confirm a death reported by gossip

	sweepProbes  = 2 // probe intervals between two checks of all members, at least
	repairProbes = 5 // probe intervals between two streams to nodes that gossip is wrong about

	// Probe intervals for which the successor may go unheard. In a small cluster memberlist's own
	// probes reach it so often that the shorter time costs few extra pings.
	successorProbes      = 5
	successorProbesSmall = 2
	smallCluster         = 8 // nodes, at most

	relaysPerPing = 3  // members asked to ping one suspect in a tick
	relaysPerTick = 64 // such requests in a tick, for all suspects together
	retriesAtOnce = 8  // failed nodes pinged in a probe interval
)

// detector decides which nodes have failed. It stands between memberlist, which probes one node
// at a time and believes any report of a death, and the roster. It has no clock, lock or I/O.
//
// A check pings one node in every tick, directly and through other members, until the node answers
// or has been silent for too long. Any number of checks run at once. One starts when
//
//   - memberlist's probe of the node is late,
//   - the node is this node's successor by name and was not heard for a while, which bounds the time
//     until somebody notices one of any set of dead nodes,
//   - a check of these two kinds has gone unanswered for alarmTicks, which starts one for every node,
//   - another member names the node in an alarm, or gossip reports it dead.
//
// Verdicts are never sent to others: each node fails only what it cannot reach itself. So a node
// that was cut off cannot make a healthy member fail anywhere else.
type detector struct {
	self  incarnation
	probe time.Duration
	limit int // ticks of silence that are a failure
	rng   *rand.Rand

	nodes map[incarnation]*monitored // those that gossip or the detector holds alive
	bySeq map[uint32]*monitored
	seq   uint32

	swept, retried, repaired time.Time // when each was done last
}

// monitored is one start of another node. failed and gossipDead are never both set: a node on
// whose death both agree is forgotten.
type monitored struct {
	sight
	failed     bool // by the detector's verdict, while gossip holds it alive
	gossipDead bool // by gossip, while the detector holds it alive
	relayed    bool // its last answer came through another member

	seq   uint32    // of the pings to it
	heard time.Time // its last answer, or when gossip introduced it
	tried time.Time // its last ping while failed
	check *check    // nil if none is running
}

// check is a series of pings that has had no answer yet.
type check struct {
	silent int  // ticks of silence, including those that the cause of the check stands for
	rounds int  // ticks in which pings were sent
	alarms bool // this node noticed the silence, and alerts the others
	sweeps bool // the silence is a reason to check all nodes
}

// ping is one request for an answer from a node.
type ping struct {
	to  process
	via process // the member that is to relay it; zero for a direct ping
	seq uint32
}

// actions is what one tick asks for.
type actions struct {
	pings    []ping
	streams  []ping        // to be sent over a stream, for paths that carry QUIC but no gossip packets
	suspects []incarnation // to be named in an alarm
	alert    []process     // who gets the alarm
	exchange []process     // alive although gossip says otherwise: a state exchange makes it refute that
	failed   []sight
}

// Sequence numbers of the detector have the highest bit set, which memberlist's counter does not
// reach in decades. The lowest bit marks a relayed ping.
const (
	seqOurs    = 1 << 31
	seqRelayed = 1
)

func newDetector(self incarnation, pace tuning, seed uint64) *detector {
	return &detector{
		self:  self,
		probe: pace.probe,
		// As long as memberlist takes at best: one probe and the shortest suspicion.
		limit: (1 + pace.suspicion) * ticksPerProbe,
		rng:   rand.New(rand.NewPCG(seed, seed)),
		nodes: map[incarnation]*monitored{},
		bySeq: map[uint32]*monitored{},
	}
}

// tick is the shortest time between two calls of step.
func (d *detector) tick() time.Duration { return d.probe / ticksPerProbe }

// gossipAlive takes gossip's word that a node is alive, and reports whether the roster is to be told.
// failed says that the roster lists it as failed. News of such a node may be older than its death,
// so only an answer brings it back.
func (d *detector) gossipAlive(s sight, failed bool, now time.Time) bool {
	m := d.nodes[s.incarnation]
	if m == nil {
		m = &monitored{heard: now, failed: failed}
		d.nodes[s.incarnation] = m
	}
	if m.gossipDead {
		m.gossipDead, m.check = false, nil // it has refuted its death
	}
	m.sight = s
	if m.failed {
		d.start(m, check{})
	}
	return !m.failed
}

// gossipDead takes gossip's word that a node is dead, and reports whether the roster is to be told
// at once. Otherwise a short check decides.
func (d *detector) gossipDead(i incarnation) bool {
	m := d.nodes[i]
	if m == nil || m.failed || (m.check != nil && m.check.rounds > confirmTicks) {
		d.forget(i)
		return true
	}
	m.gossipDead = true
	d.start(m, check{})
	m.check.silent = max(m.check.silent, d.limit-confirmTicks-1)
	return false
}

// forget stops monitoring a node.
func (d *detector) forget(i incarnation) {
	if m := d.nodes[i]; m != nil {
		delete(d.bySeq, m.seq)
		delete(d.nodes, i)
	}
}

// probeMissed takes word that memberlist's probe of a node is late.
func (d *detector) probeMissed(i incarnation) {
	if m := d.nodes[i]; m != nil && !m.failed {
		d.start(m, check{silent: missedProbeTicks, alarms: true, sweeps: true})
	}
}

// probeAnswered takes word that a node has answered memberlist's probe.
func (d *detector) probeAnswered(i incarnation, now time.Time) {
	m := d.nodes[i]
	switch {
	case m == nil:
	case m.failed:
		d.start(m, check{})
	default:
		m.heard, m.check = now, nil
	}
}

// alarmed takes another member's word that a node has been silent for alarmTicks.
func (d *detector) alarmed(i incarnation) {
	if m := d.nodes[i]; m != nil && !m.failed {
		d.start(m, check{silent: alarmTicks})
	}
}

// answered takes the answer to a ping. If it is from a failed node, it returns that node.
func (d *detector) answered(seq uint32, now time.Time) (back sight, ok bool) {
	m := d.bySeq[seq&^seqRelayed]
	if m == nil {
		return sight{}, false
	}
	// A direct answer counts even if a relayed one follows it.
	m.relayed = seq&seqRelayed != 0 && (m.check != nil || m.relayed)
	m.heard, m.check = now, nil
	if !m.failed {
		return sight{}, false
	}
	m.failed = false
	// A partition may have healed, and the others may be back too.
	for _, other := range d.nodes {
		if other.failed {
			d.start(other, check{})
		}
	}
	return m.sight, true
}

// awaits reports whether an answer to the ping would still change something.
func (d *detector) awaits(seq uint32) bool {
	m := d.bySeq[seq]
	return m != nil && (m.check != nil || m.failed)
}

// start begins a check unless one is running. Answers to earlier pings do not count for it.
func (d *detector) start(m *monitored, c check) {
	if m.check != nil {
		return
	}
	delete(d.bySeq, m.seq)
	d.seq += 2
	m.seq, m.check = d.seq|seqOurs, &c
	d.bySeq[m.seq] = m
}

// step advances all checks by one tick. It returns what to do, and how long the next step can wait
// unless the detector is told something. hurry says that memberlist spends its probes on dead nodes.
func (d *detector) step(now time.Time, hurry bool) (do actions, idle time.Duration) {
	all := d.ring()
	idle = d.watchSuccessor(all, now, hurry)
	d.sweep(all, now)
	var relays []process
	if slices.ContainsFunc(all, func(m *monitored) bool { return m.check != nil || m.failed || m.gossipDead }) {
		relays, idle = relaysAmong(all), min(idle, d.probe)
	}
	d.reconcile(all, relays, now, &do)

	var unanswered []*monitored
	for _, m := range all {
		if m.check == nil || !d.advance(m, &do) {
			continue
		}
		idle = 0
		if m.check.rounds > 1 {
			unanswered = append(unanswered, m)
		}
	}
	d.relay(unanswered, relays, &do)
	if len(do.suspects) > 0 {
		for _, m := range all {
			if !m.failed && !m.suspected() {
				do.alert = append(do.alert, m.process())
			}
		}
	}
	return do, idle
}

// ring lists the nodes by name, beginning after this one.
func (d *detector) ring() []*monitored {
	order := func(a, b incarnation) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.boot, b.boot)) }
	all := slices.SortedFunc(maps.Values(d.nodes), func(a, b *monitored) int { return order(a.incarnation, b.incarnation) })
	at, _ := slices.BinarySearchFunc(all, d.self, func(m *monitored, i incarnation) int { return order(m.incarnation, i) })
	return slices.Concat(all[at:], all[:at])
}

// suspected reports whether the node has been silent for long enough to alert others.
func (m *monitored) suspected() bool { return m.check != nil && m.check.silent >= alarmTicks }

// watchSuccessor checks the next node that seems alive if that is due, and returns the time until
// it is due again.
func (d *detector) watchSuccessor(all []*monitored, now time.Time, hurry bool) time.Duration {
	every := successorProbes * d.probe
	switch {
	case hurry:
		every = d.probe
	case len(all) < smallCluster:
		every = successorProbesSmall * d.probe
	}
	for _, m := range all {
		if m.failed || m.suspected() {
			continue
		}
		if left := every - now.Sub(m.heard); left > 0 {
			return left
		}
		d.start(m, check{silent: missedProbeTicks, alarms: true, sweeps: true})
		break
	}
	return every
}

// sweep checks every node if one has been found silent, because nodes often fail together.
func (d *detector) sweep(all []*monitored, now time.Time) {
	due := func(m *monitored) bool { return m.suspected() && m.check.sweeps }
	if now.Sub(d.swept) < sweepProbes*d.probe || !slices.ContainsFunc(all, due) {
		return
	}
	d.swept = now
	for _, m := range all {
		if due(m) {
			m.check.sweeps = false
		} else if !m.failed {
			d.start(m, check{alarms: true})
		}
	}
}

// advance takes a check one tick further, and reports whether it goes on.
func (d *detector) advance(m *monitored, do *actions) bool {
	c := m.check
	if c.silent >= d.limit {
		if !m.failed {
			gone := m.sight
			gone.up = false
			do.failed = append(do.failed, gone)
		}
		m.failed, m.check = true, nil
		if m.gossipDead {
			d.forget(m.incarnation)
		}
		return false
	}
	direct := ping{to: m.process(), seq: m.seq}
	do.pings = append(do.pings, direct)
	if c.rounds == streamTicks {
		do.streams = append(do.streams, direct)
	}
	if c.alarms && m.suspected() && (c.silent-alarmTicks)%alarmEvery == 0 {
		do.suspects = append(do.suspects, m.incarnation)
	}
	c.silent++
	c.rounds++
	return true
}

// relaysAmong returns the nodes that can relay a ping, preferring those that answer directly.
func relaysAmong(all []*monitored) []process {
	var direct, others []process
	for _, m := range all {
		switch {
		case m.failed || (m.check != nil && m.check.rounds > 0):
		case m.relayed:
			others = append(others, m.process())
		default:
			direct = append(direct, m.process())
		}
	}
	if len(direct) > 0 {
		return direct
	}
	return others
}

// relay asks other members to ping the targets: only the path from here may be broken.
func (d *detector) relay(targets []*monitored, relays []process, do *actions) {
	if len(targets) == 0 || len(relays) == 0 {
		return
	}
	d.rng.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	targets = targets[:min(len(targets), relaysPerTick)]
	each := min(relaysPerPing, len(relays), relaysPerTick/len(targets))
	for _, m := range targets {
		first := d.rng.IntN(len(relays))
		for i := range each {
			do.pings = append(do.pings, ping{to: m.process(), via: relays[(first+i)%len(relays)], seq: m.seq | seqRelayed})
		}
	}
}

// reconcile looks after the nodes on which gossip and the detector disagree. memberlist reports
// neither the return of a node that it holds alive, nor the death of one that it holds dead.
func (d *detector) reconcile(all []*monitored, relays []process, now time.Time, do *actions) {
	if now.Sub(d.retried) < d.probe {
		return
	}
	d.retried = now
	var failed, disputed []*monitored
	for _, m := range all {
		switch {
		case m.check != nil:
		case m.failed:
			failed = append(failed, m)
		case m.gossipDead:
			disputed = append(disputed, m)
			d.start(m, check{})
		}
	}
	slices.SortStableFunc(failed, func(a, b *monitored) int { return a.tried.Compare(b.tried) })
	failed = failed[:min(len(failed), retriesAtOnce)]
	for _, m := range failed {
		m.tried = now
		do.pings = append(do.pings, ping{to: m.process(), seq: m.seq})
	}
	d.relay(failed, relays[:min(len(relays), 1)], do)

	if len(failed)+len(disputed) == 0 || now.Sub(d.repaired) < repairProbes*d.probe {
		return
	}
	d.repaired = now
	if len(failed) > 0 {
		m := failed[d.rng.IntN(len(failed))]
		do.streams = append(do.streams, ping{to: m.process(), seq: m.seq})
	}
	if len(disputed) > 0 {
		do.exchange = append(do.exchange, disputed[d.rng.IntN(len(disputed))].process())
	}
}

// ahead reports whether gossip holds a node alive that has failed.
func (d *detector) ahead() bool {
	for _, m := range d.nodes {
		if m.failed {
			return true
		}
	}
	return false
}
