package machine

// The way of a command through the machine:
//
//	command    decodes it
//	once       finds out whether a copy of it was here before (L4)
//	named      does the same for calls that have a name of their own, see OnceKey
//	execute    decodes what it asks for and does it
//
// Nothing of that may fail halfway. A command is refused before it has changed anything, and one
// that was carried out has its answer kept for its copies, down to the refusal.

// command carries out one encoded command and fills its answer in.
func (m *Machine) command(a *apply, raw []byte, answer *Answer) {
	var c Cmd
	k := &a.cmd
	*k = coder{b: raw, reading: true, version: m.version}
	c.fields(k)
	answer.Session, answer.Seq = c.Session, c.Seq
	if k.err != nil {
		answer.Result = invalid(k.err.Error())
		return
	}
	a.seq, a.waited = c.Seq, c.Waited
	answer.Result = m.once(a, &c)
}

// once lets a command of a session through if no copy of it was applied (L4).
//
// The order of the steps matters. A session that has ended answers nothing, not even what it has
// answered before, because its window is gone. Acknowledgements are taken before the window is
// looked at, since they may make room in it. And a copy is recognised before the command is
// refused for want of room: it was carried out, whatever room there is now.
func (m *Machine) once(a *apply, c *Cmd) Result {
	if c.Op.Since() > m.Version() {
		return Result{Code: Unknown}
	}
	in := &a.body
	*in = coder{b: c.Body, reading: true, version: m.version}
	if c.Op.Sessionless() {
		return m.sessionless(a, c.Op, in)
	}
	s := m.sessions.open(c.Session)
	switch {
	case s == nil && c.Session == 0:
		return invalid("a write needs a session")
	case s == nil:
		return Result{Code: NoSession}
	case c.Seq == 0:
		return invalid("a write needs a sequence")
	case !s.obeys(c):
		return Result{Code: NoSession} // it has ended for the process that sent this
	}
	s.changing()
	// Acknowledgements count whatever becomes of the command: they are what empties a full
	// window, and a sender that is refused would otherwise never get out of it.
	s.window.acknowledge(c.Floor, c.Done, m.sessions.limit.Outstanding)
	m.sessions.weigh(s)
	defer m.sessions.weigh(s)
	if r, seen := s.window.seen(c.Seq); seen {
		return r
	}
	full, refused := m.sessions.crammed(s, c)
	if refused.Code != OK {
		s.window.refuse(c.Seq) // the sender is told that nothing happened: no copy may happen after that
		return refused
	}
	r := m.onceKeys.named(a, c, func() Result {
		if r := m.admit(s, c.Op, c.Body); r.Code != OK {
			return r
		}
		return m.execute(a, s, c.Op, in)
	})
	if !full { // those that bypass the window name what they end: a copy finds it gone
		s.window.remember(c.Seq, r)
	}
	return r
}

// sessionless carries out the commands that need no sequence, because a copy of one does no
// harm: it finds the session that the first has opened, renewed, ended or resumed, or the
// cluster version that it has set.
func (m *Machine) sessionless(a *apply, op Op, in *coder) Result {
	switch op {
	case OpTick:
		return Result{}
	case OpOpenSession:
		return with(in, func(c *OpenSession) Result { return m.sessions.begin(a, c) })
	case OpKeepAlive:
		return with(in, func(c *KeepAlive) Result { return m.sessions.renew(a, c) })
	case OpExpire:
		return with(in, func(c *Expire) Result { return m.sessions.expire(a, c) })
	case OpResume:
		return with(in, func(c *Resume) Result { return m.sessions.resume(a, c) })
	case OpVersion:
		return with(in, func(c *SetVersion) Result { return m.setVersion(a, c) })
	}
	return Result{Code: Unknown}
}

// execute carries out a command of an open session.
func (m *Machine) execute(a *apply, s *session, op Op, in *coder) Result {
	switch op {
	case OpCloseSession:
		return with(in, func(c *CloseSession) Result { return m.sessions.close(a, s, c) })
	case OpEndSession:
		return with(in, func(c *EndSession) Result { return m.sessions.mark(a, c) })
	case OpSuspend:
		return m.sessions.suspend(a, s)

	case OpAcquire:
		return with(in, func(c *Acquire) Result { return m.lines(c.Space).acquire(a, s, c) })
	case OpCancelWait:
		return with(in, func(c *CancelWait) Result { return m.lines(c.Space).cancel(a, s, c) })
	case OpRelease:
		return with(in, func(c *Release) Result { return m.lines(c.Space).release(a, s, c) })
	case OpAnnounce:
		return with(in, func(c *Announce) Result { return m.locks.announce(a, s, c) })
	case OpDowngrade:
		return with(in, func(c *Downgrade) Result { return m.locks.downgrade(a, s, c) })
	case OpRevoke:
		return with(in, func(c *Revoke) Result { return m.locks.revoke(a, c) })
	case OpTransfer:
		return with(in, func(c *Transfer) Result { return m.locks.transfer(a, c) })
	case OpResize:
		return with(in, func(c *Resize) Result { return m.locks.resize(a, c) })
	case OpAdmit:
		return with(in, m.fences.admit)

	case OpTxn:
		c := &m.scratch.txn
		return withScratch(in, c, &c.Ops, func() Result {
			m.keys.expireNamed(a, c)
			for i := range c.Submits {
				m.tasks.freeLapsed(a, c.Submits[i].Queue, c.Submits[i].Tasks)
			}
			r := m.keys.txn(a, c)
			c.Submits = nil // their payloads alias the log entry
			return r
		})
	case OpReserve:
		return with(in, func(c *Reserve) Result { return m.keys.reserve(a, c) })
	case OpDelete:
		return with(in, m.deleteRecord)
	case OpCompact:
		return with(in, func(c *Compact) Result { return m.history.compact(a, c) })
	case OpAdd:
		return with(in, m.counters.add)
	case OpSwapCounter:
		return with(in, m.counters.swap)
	case OpIDBlock:
		return with(in, func(c *IDBlock) Result { return m.counters.block(a, c) })
	case OpTake:
		return with(in, func(c *Take) Result { return m.limits.take(a, s, c) })
	case OpSetLimit:
		return with(in, func(c *SetLimit) Result { return m.limits.set(a, c) })
	case OpBounds:
		return with(in, func(c *Bounds) Result { return m.bound(a, c) })
	case OpRestore:
		return with(in, func(c *Restore) Result { return m.arrival.take(a, s, c) })
	}
	return m.executeTask(a, s, op, in)
}

// executeTask is execute for the ledger.
func (m *Machine) executeTask(a *apply, s *session, op Op, in *coder) Result {
	switch op {
	case OpQueue:
		return with(in, func(c *Declaration) Result { return m.tasks.set(a, s, c) })
	case OpSubmit:
		c := &m.scratch.submit
		return withScratch(in, c, &c.Tasks, func() Result { return m.tasks.submit(a, s, c) })
	case OpWant:
		if s.seal != "" { // nobody could tell the claims of its processes apart
			return invalid("want: a session that can be resumed takes no tasks")
		}
		return with(in, func(c *Want) Result { return m.tasks.wish(a, s, c) })
	case OpLend:
		return with(in, func(c *Lend) Result { return m.sessions.lend(a, s, c) })
	case OpFinish:
		c := &m.scratch.finish
		return withScratch(in, c, &c.Ends, func() Result { return m.tasks.finish(a, s, c) })
	case OpCancelTask:
		return with(in, func(c *CancelTask) Result { return m.tasks.cancel(a, s, c) })
	case OpRunNow:
		return with(in, func(c *RunNow) Result { return m.tasks.runNow(a, c) })
	case OpPause:
		return with(in, m.tasks.pause)
	case OpDeleteQueue:
		return with(in, func(c *DeleteQueue) Result { return m.tasks.deleteQueue(a, c) })
	case OpSweep:
		return with(in, func(c *Sweep) Result { return m.tasks.sweep(a, c) })
	case OpCron:
		return with(in, func(c *Cron) Result { return m.tasks.tick(a, s, c) })
	}
	return Result{Code: Unknown}
}

// with reads the body of a command and does what it asks for. Nothing is done for a
// malformed one, whatever could be read of it.
func with[T any, P interface {
	*T
	Message
}](in *coder, do func(P) Result) Result {
	c := P(new(T))
	if c.fields(in); in.err != nil {
		return invalid(in.err.Error())
	}
	return do(c)
}

// Query reads the state as of [Machine.Applied]. That the state is new enough for a
// linearizable answer is for the caller to know; a Kind that this version does not know
// is answered Unknown.
func (m *Machine) Query(q *Query) Result {
	switch q.Kind {
	case QueryLock:
		r := m.locks.query(q, m.clock)
		r.Rev = m.rev // where to watch on from
		return r
	case QueryLocks:
		return m.locks.list(q, m.clock)
	case QueryWait:
		return m.lines(q.Space).queryWait(q)
	case QuerySession:
		return m.sessions.query(q)
	case QuerySessions:
		return m.sessions.list(q, m.clock)
	case QueryKey:
		return m.keys.query(q, m.lapseAt(m.clock), m.rev)
	case QueryScan, QueryChildren:
		return m.keys.scan(q, &m.history, m.lapseAt(m.clock), m.rev)
	case QueryCounter:
		return m.counters.query(q)
	case QueryTask, QueryStats, QueryClaims, QueryTasks:
		return m.tasks.query(q, m.moment())
	case QueryQueues:
		return m.tasks.listQueues(q, m.moment())
	case QuerySchedule:
		return m.tasks.querySchedule(q, m.wall)
	case QueryHistory:
		return m.history.query(q, m.rev)
	case QuerySummary:
		return m.summary(q)
	case QueryVersion:
		return Result{N: uint64(m.version)}
	}
	return Result{Code: Unknown}
}
