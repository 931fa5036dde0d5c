package durable

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
)

// Delegation (protocol 5): a thief runs tasks under claims that stay the lender's, and reports to it.
// Three leases lie inside one another, each counted from before its request was sent, so that no delay
// of a message makes one longer:
//
//	ledger   keeps the claims    from the apply of a Lend, for 1.1 Lease
//	lender   may grant           from the send of that Lend, for 0.9 Lease: its licence
//	thief    believes            from the send of its request, for 0.9 of what was left of the licence
//
// Lease is longestLoan at most here.
//
// The lender gives a loan up 1.1 of that rest after the request came. What was not reported by then
// goes back to the ledger as lost, and never to a worker here: it needs a new claim, or a fence could
// not tell the next attempt from a thief that has only stood still.

// loanKey names a loan for ever.
type loanKey struct {
	thief  string
	number uint64
}

// loan is the claims that one request of a thief has got. hand.mu guards it.
type loan struct {
	key     loanKey
	claims  map[command.Token]*claim
	order   []*claim
	owed    int           // claims whose ends the ledger has not got
	revoked []uint64      // tasks that were cancelled
	lapses  time.Duration // by the engine's clock
	timer   *time.Timer   // for that
	over    bool
	news    chan struct{} // closed when any of this changes; nil if nobody waits
}

var errNoLoan = errors.New("workqueue: the loan is repaid, or has run out")

// delegate makes a loan of claims whose jobs are off the executor. h.mu is held.
func (h *hand) delegate(key loanKey, claims []*claim) {
	l := &loan{key: key, claims: make(map[command.Token]*claim, len(claims)), order: claims, owed: len(claims)}
	l.timer = time.AfterFunc(steal.RequestTimeout, func() { h.lapse(l) })
	for _, c := range claims {
		h.move(c, onLoan)
		c.loan, l.claims[c.job.Claim] = l, c
	}
	if h.loans == nil {
		h.loans = map[loanKey]*loan{}
	}
	h.loans[key] = l
	h.durable.engine.loans.Add(1)
}

// parcel is the tasks of a loan as the ledger would give them.
func (l *loan) parcel() []byte {
	a := command.Assignment{Tasks: make([]command.Assigned, len(l.order))}
	for i, c := range l.order {
		t := &a.Tasks[i]
		*t = *c.job.Assigned
		t.Lendable, t.Confirm = false, false // both concern only the owner of the claim
		if deadline := c.job.Deadline; deadline != 0 {
			t.Left = uint64(max(time.Until(time.Unix(0, deadline)), 1))
		}
	}
	return command.Encode(&a)
}

// grant returns the term for a request that came at a time. The first one is short: the answer may
// get lost, and then the tasks wait for nobody. h.mu is held.
func (h *hand) grant(l *loan, came, most time.Duration) time.Duration {
	term := min(max(h.licence()-came, 0), most)
	l.lapses = max(l.lapses, came+term+term/10)
	l.timer.Reset(l.lapses - h.durable.engine.clock())
	return term
}

// lapse ends a loan whose thief believes in it no more.
func (h *hand) lapse(l *loan) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if l.over {
		return
	}
	if left := l.lapses - h.durable.engine.clock(); left > 0 { // it was renewed while the timer rang
		l.timer.Reset(left)
		return
	}
	for _, c := range l.order {
		if c.stage == onLoan {
			h.move(c, closed)
			h.report(command.End{ID: command.TaskID(c.job.Number), Claim: c.job.Claim, How: command.EndLost, Node: l.key.thief})
		}
	}
	h.strike(l)
}

// strike forgets a loan. h.mu is held.
func (h *hand) strike(l *loan) {
	if l.over { // it has lapsed, and only now the ledger has the last of what was repaid before
		return
	}
	h.durable.engine.loans.Add(-1)
	l.over = true
	l.timer.Stop()
	delete(h.loans, l.key)
	l.tell()
}

func (l *loan) revoke(c *claim) {
	if !c.revoked {
		c.revoked, l.revoked = true, append(l.revoked, c.job.Number)
		l.tell()
	}
}

func (l *loan) tell() {
	if l.news != nil {
		close(l.news)
		l.news = nil
	}
}

// await returns when something is so of a loan, or ctx has ended. h.mu is held, but not meanwhile.
func (h *hand) await(ctx context.Context, l *loan, so func() bool) {
	for !so() && ctx.Err() == nil && h.ctx.Err() == nil {
		if l.news == nil {
			l.news = make(chan struct{})
		}
		news := l.news
		h.mu.Unlock()
		select {
		case <-news:
		case <-ctx.Done():
		case <-h.ctx.Done():
		}
		h.mu.Lock()
	}
}

// onRenew holds its answer back until it has news or the next renewal is due: so a cancellation
// reaches the thief at once, and one that is lost is made up for by the same means.
func (e *Engine) onRenew(ctx context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	came := e.clock()
	var m peermsg.RenewRequest
	if err := peermsg.Decode(req, &m); err != nil {
		return nil, err
	}
	h := e.lender(m.Queue)
	if h == nil {
		return peermsg.Encode(&peermsg.RenewResponse{Over: true}), nil
	}
	return h.answerRenew(ctx, from, &m, came), nil
}

func (h *hand) answerRenew(ctx context.Context, from string, m *peermsg.RenewRequest, came time.Duration) []byte {
	e := h.durable.engine
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.loans[loanKey{from, m.Loan}]
	if l == nil {
		return peermsg.Encode(&peermsg.RenewResponse{Over: true})
	}
	h.relicense()
	ctx, cancel := context.WithTimeout(ctx, min(max((l.lapses-came)/10, lendAfter), time.Second))
	defer cancel()
	if e.Interrupted.Err() == nil { // the recall is news as well
		defer context.AfterFunc(e.Interrupted, cancel)()
	}
	h.await(ctx, l, func() bool { return l.over || len(l.revoked) > m.Revoked })
	if l.over || h.ctx.Err() != nil {
		return peermsg.Encode(&peermsg.RenewResponse{Over: true})
	}
	term := h.grant(l, came, h.durable.loanLease()+time.Second)
	return peermsg.Encode(&peermsg.RenewResponse{Term: term, Recalled: h.durable.impatient(), Revoked: l.revoked[min(m.Revoked, len(l.revoked)):]})
}

// impatient reports whether the node leaves, and has waited for its thieves as long as for its own handlers.
func (d *Queue) impatient() bool {
	leftAt, draining := d.engine.DrainingSince()
	return draining && (d.engine.Interrupted.Err() != nil || time.Since(leftAt) >= time.Duration(d.drain.Load()))
}

// onRepay answers when the ledger has, so that the thief knows as much as if it had asked there.
func (e *Engine) onRepay(ctx context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	var m peermsg.RepayRequest
	var f command.Finish
	if err := peermsg.Decode(req, &m); err != nil {
		return nil, err
	}
	if err := command.Decode(m.Ends, &f); err != nil {
		return nil, err
	}
	h := e.lender(m.Queue)
	if h == nil {
		return nil, errNoLoan
	}
	return h.answerRepay(ctx, loanKey{from, m.Loan}, &f)
}

func (h *hand) answerRepay(ctx context.Context, key loanKey, f *command.Finish) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.loans[key]
	if l == nil {
		return nil, errNoLoan
	}
	var a command.FinishAnswer
	for i := range f.Ends {
		h.repaid(l, &f.Ends[i])
	}
	for i := range f.Ends {
		c := l.claims[f.Ends[i].Claim]
		if c == nil || f.Ends[i].How == command.EndCheckpoint {
			continue
		}
		if h.await(ctx, l, func() bool { return c.settled || l.over }); !c.settled {
			return nil, errNoLoan
		}
		if c.refused {
			a.Refused = append(a.Refused, uint64(i))
		}
	}
	return command.Encode(&a), nil
}

// repaid passes on a thief's whole report on a task, and ignores duplicates. It drops a report that no
// handler can have caused, because one invalid end would make the cluster refuse all that are sent with it.
// h.mu is held.
func (h *hand) repaid(l *loan, said *command.End) {
	c := l.claims[said.Claim]
	if c == nil || c.stage != onLoan || said.How < command.EndDone || said.How > command.EndCheckpoint || max(len(said.Result), len(said.Checkpoint)) > check.MaxResult {
		return
	}
	end := *said
	end.ID, end.Node, end.To = command.TaskID(c.job.Number), l.key.thief, 0
	end.Err, end.Result, end.Checkpoint = check.Truncate(end.Err, check.MaxText), bytes.Clone(end.Result), bytes.Clone(end.Checkpoint)
	if said.Progress.Reported {
		c.progress = new(said.Progress)
	}
	if said.How == command.EndCheckpoint {
		h.note(c.job, end.Checkpoint)
		return
	}
	h.move(c, closed)
	h.heard[said.Claim] = func(current bool) {
		c.settled, c.refused = true, !current
		if l.owed--; l.owed == 0 {
			h.strike(l)
		}
		l.tell()
	}
	c.addProgress(&end)
	h.report(end)
	h.beginPause(c, end)
}
