package durable

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// A node takes brief tasks ahead, and may find them waiting behind a long one while others are idle.
// Only it knows that they have not been started, so a thief asks it and not the ledger. It gives half:
// brief ones by delegation (loan.go, debt.go), and others by transfer, where a commit is little
// beside the task.

const (
	briefTask = 10 * time.Millisecond // some ten commits: a queue whose mean is longer transfers
	lendAfter = 5 * time.Millisecond  // a backlog of less is worked off before a thief has reported its part

	// Who has a long Lease counts on restarts and leaves to free claims at once, and a loan hears of neither.
	longestLoan = 15 * time.Second // the shortest Lease at WAN pace: it outlives a change of leader

	// A loan has a renewal on its way all the time, and may have a report and a checkpoint. All may be to one
	// thief, who has 256 calls to us at once for all that it does.
	maxLoans = 64 // of a node
)

// loanLease is the lease that all of a loan is counted in.
func (d *Queue) loanLease() time.Duration { return min(d.Options.Lease, longestLoan) }

// credit is what a hand has as a lender. hand.mu guards it.
type credit struct {
	loans       map[loanKey]*loan
	advertising bool
	licensed    time.Duration // by the engine's clock: when the last Lend that counts was sent
	entitled    bool          // there was one
	licensing   chan struct{} // closed when the Lend that is on its way has its answer; nil if none is
}

// Waiting counts only tasks that would wait for long enough: without a margin nodes that all keep up
// would pass them around (dask/distributed#9262).
func (d *Queue) Waiting() int {
	h := d.holding()
	if h == nil {
		return 0
	}
	h.mu.Lock()
	spare := h.spare
	h.mu.Unlock()
	if spare == 0 || d.Parked.Load() > 0 || d.ServiceTime.Load() == 0 || d.Ready() <= d.Prefetch(lendAfter, executor.MaxTarget) {
		return 0
	}
	return spare
}

// advertise sees to it that idle nodes are told while there is something to spare. h.mu is held.
func (h *hand) advertise() {
	// Tasks for which there are free workers do not wait.
	if h.spare == 0 || h.advertising || h.busy() <= h.durable.Capacity() {
		return
	}
	d, e := h.durable, h.durable.engine
	// By the clock, because nothing happens at a node whose workers are all stuck.
	h.advertising = e.Go(func() {
		for again := true; again && e.Sleep(lendAfter); {
			if n := d.Waiting(); n > 0 {
				e.borrowers.NotifyWaiting(d.Name, e.Self, n)
				h.adjust() // nor has it said that it wants less by now
			}
			h.mu.Lock()
			again = h.spare > 0
			h.advertising = again
			h.mu.Unlock()
		}
	})
}

func (e *Engine) onSpare(_ context.Context, _ string, _ uint64, req []byte) ([]byte, error) {
	var m peermsg.Notify
	if err := peermsg.Decode(req, &m); err != nil {
		return nil, err
	}
	d := e.durable(m.Queue)
	return peermsg.Encode(&peermsg.NotifyResponse{Full: d == nil || !d.Thief.Notify(m.Origin, 0)}), nil
}

func (e *Engine) onBorrow(ctx context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	came := e.clock()
	var m peermsg.BorrowRequest
	if err := peermsg.Decode(req, &m); err != nil {
		return nil, err
	}
	var a peermsg.BorrowResponse
	if h := e.lender(m.Queue); h != nil {
		a = h.answerBorrow(ctx, from, &m, came)
	}
	if len(a.Tasks) == 0 && a.Transferred == 0 {
		e.borrowers.Remember(m.Queue, from)
	}
	return peermsg.Encode(&a), nil
}

func (h *hand) answerBorrow(ctx context.Context, from string, m *peermsg.BorrowRequest, came time.Duration) peermsg.BorrowResponse {
	// What is lent to a thief that waits no more would come back as lost.
	if h.durable.Waiting() > 0 && h.license(ctx) && ctx.Err() == nil {
		return h.give(loanKey{from, m.Loan}, m, came)
	}
	return peermsg.BorrowResponse{}
}

// lender returns the hand that has the node's own claims of a queue, or nil.
func (e *Engine) lender(queue string) *hand {
	if d := e.durable(queue); d != nil {
		return d.holding()
	}
	return nil
}

// license reports whether the ledger keeps the claims for long enough to lend them, and waits for
// that if it has to. It takes a commit in a fifth of a lease, however many loans there are, and none
// while there are no thieves.
func (h *hand) license(ctx context.Context) bool {
	h.mu.Lock()
	h.relicense()
	enough, answered := h.lendable(), h.licensing
	h.mu.Unlock()
	if enough || answered == nil {
		return enough
	}
	ctx, cancel := context.WithTimeout(ctx, h.durable.engine.Stretch(steal.RequestTimeout)/4) // the rest is for the thief's first renewal
	defer cancel()
	select {
	case <-answered:
	case <-ctx.Done():
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lendable()
}

// lendable reports whether the licence has so much left that a new loan is likely to be renewed. h.mu is held.
func (h *hand) lendable() bool {
	return h.licence()-h.durable.engine.clock() > h.durable.loanLease()/2
}

// licence is until when others may believe in the hand's claims, by the engine's clock. It is counted
// as a session is, from the send of a command and less a tenth. h.mu is held.
func (h *hand) licence() time.Duration {
	if !h.entitled {
		return 0
	}
	return h.licensed + h.durable.loanLease()/10*9
}

// relicense sends a Lend if one is due. h.mu is held.
func (h *hand) relicense() {
	d := h.durable
	sent := d.engine.clock()
	if h.licensing != nil || h.entitled && sent-h.licensed < d.loanLease()/5 || h.ctx.Err() != nil {
		return
	}
	answered := make(chan struct{})
	send := func() {
		defer close(answered)
		err := h.do(command.OpLend, &command.Lend{For: uint64(d.loanLease())})
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.licensing = nil; err == nil {
			h.licensed, h.entitled = sent, true
		}
	}
	if d.engine.Go(send) {
		h.licensing = answered
	}
}

// unlicense tells the ledger that nothing is lent any more, before a node that leaves closes its session. Else a
// task that it was given in that moment would wait until the last Lend has run out, and count as lost.
func unlicense(ctx context.Context, c queuehost.Claimer, hands []*hand) {
	licensed := false
	for _, h := range hands {
		h.mu.Lock()
		// A hand that was dropped has forgotten its loans, and their thieves may go on.
		lending := len(h.loans) > 0 || h.ctx.Err() != nil
		licensed = licensed || h.entitled || h.licensing != nil
		h.mu.Unlock()
		if lending {
			return
		}
	}
	if licensed {
		_, _ = c.Do(ctx, command.OpLend, &command.Lend{}) // if it fails, it only takes longer
	}
}

// give answers a thief whose request came at a time.
func (h *hand) give(key loanKey, m *peermsg.BorrowRequest, came time.Duration) (a peermsg.BorrowResponse) {
	d := h.durable
	h.mu.Lock()
	n := min(m.Want, h.spare-h.spare/2, peermsg.MaxBatch)
	h.mu.Unlock()
	// Whoever has pulled a job is the only one who could start it: here it changes hands.
	jobs := make([]*executor.Job, n)
	jobs = jobs[:d.Pull(jobs)]
	h.mu.Lock()
	claims, rest := h.sift(jobs, key)
	switch {
	case len(claims) == 0:
	case !h.delegates():
		a.Transferred = len(claims)
		h.transfer(claims, command.SessionID(m.Session))
	default:
		h.delegate(key, claims)
	}
	if l := h.loans[key]; l != nil { // also for a copy of the request, since either answer may be the one that arrives
		a.Term, a.Tasks = h.grant(l, came, d.engine.Stretch(steal.RequestTimeout)), l.parcel()
	}
	h.mu.Unlock()
	for _, j := range rest {
		d.AddForeign(j)
	}
	if len(claims) > 0 {
		d.mu.Lock()
		d.taken[key.thief] += len(claims)
		d.mu.Unlock()
		h.adjust()
	}
	a.Left = d.Waiting()
	return a
}

// delegates reports whether a thief is lent tasks; else they are transferred. Who leaves lends no more, since
// it is about to tell the ledger so. h.mu is held.
func (h *hand) delegates() bool {
	d := h.durable
	return time.Duration(d.ServiceTime.Load()) <= briefTask && d.engine.loans.Load() < maxLoans && !d.engine.IsDraining()
}

// sift returns the claims of those jobs that go to a thief, and the jobs that stay. h.mu is held.
func (h *hand) sift(jobs []*executor.Job, key loanKey) (claims []*claim, rest []*executor.Job) {
	size := 0
	for _, j := range jobs {
		c := h.current(j) // nil also for what is borrowed itself: a lease on a lease on a lease would be short
		size += j.Size()
		if c == nil || c.stage != queued || !c.lendable || h.loans[key] != nil || size > peermsg.MaxBatchBytes && len(claims) > 0 {
			rest = append(rest, j)
			continue
		}
		claims = append(claims, c)
	}
	return claims, rest
}

// transfer ends claims in favour of another session, which hears of its new ones from the ledger. h.mu is held.
func (h *hand) transfer(claims []*claim, to command.SessionID) {
	for _, c := range claims {
		h.move(c, closed)
		h.report(command.End{ID: command.TaskID(c.job.Number), Claim: c.job.Claim, How: command.EndTransfer, To: to})
	}
}

func (d *Queue) Thieves() (all []queuetype.NodeLoad) {
	running := map[string]int{}
	if h := d.holding(); h != nil {
		h.mu.Lock()
		for key, l := range h.loans {
			running[key.thief] += l.owed
		}
		h.mu.Unlock()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, n := range d.taken {
		all = append(all, queuetype.NodeLoad{Node: node, Running: running[node], Taken: n})
	}
	slices.SortFunc(all, func(a, b queuetype.NodeLoad) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// ReviewPeers only forgets counts. Gossip decides nothing about a loan: that ends by its lease.
func (d *Queue) ReviewPeers(peers map[string]queuehost.Peer, _ time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.taken, func(node string, _ int) bool { _, known := peers[node]; return !known })
	return steal.ReviewInterval
}
