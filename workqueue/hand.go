package workqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/machine"
)

// hand is what one claim session has of one queue: the claims that are not
// acknowledged yet, and what the ledger believes that we want.
//
// A hand never outlives its session: with a new session there is a new hand, and whatever
// still belongs to the old one can change nothing (T1).
type hand struct {
	durable *durable
	claimer Claimer
	ctx     context.Context // ends with the session, or when the hand is dropped
	cancel  context.CancelCauseFunc

	mu       sync.Mutex // guards what follows
	claims   map[machine.TaskID]*claim
	refused  map[machine.Token]struct{} // handed back before we were told of them: late news of them is no news
	newest   machine.Token              // of the claims that we were told of: they grow, so an older one is no news
	open     int                        // claims without an end
	ends     []machine.End
	sending  bool          // ends are on their way
	total    uint64        // tasks that the session was ever given, by the newest word of the ledger
	hunger   int           // what the ledger still gives us, as far as we know
	wish     int           // the last one that it was sent
	asking   bool          // a Want is on its way
	checking bool          // a QueryClaims is on its way
	recheckd bool          // another one is wanted after it
	empty    chan struct{} // closed when claims becomes empty; nil if nobody waits

	// By claim: told once the ledger has its end, also if the task is ours again by then. They do not block.
	heard map[machine.Token]func(current bool)

	saves  map[machine.TaskID]machine.End // checkpoints that the ledger has not got yet
	saving bool                           // they are on their way
}

// claim is a task that the ledger has given us, until the ledger has its end.
type claim struct {
	job    *job
	ended  bool
	cancel context.CancelCauseFunc // of its handler; nil while it has not started
}

func newHand(d *durable, c Claimer) *hand {
	h := &hand{
		durable: d, claimer: c,
		claims: map[machine.TaskID]*claim{}, refused: map[machine.Token]struct{}{}, heard: map[machine.Token]func(bool){},
	}
	// The handlers' contexts hang on this one, and the session's ends for its owner before
	// anybody else can be given its claims.
	h.ctx, h.cancel = context.WithCancelCause(c.Context())
	return h
}

// take makes h the hand that the queue works with.
func (d *durable) take(h *hand) {
	d.mu.Lock()
	if h.ctx.Err() == nil { // else it was dropped on its way here, and the next one may be there already
		d.hand = h
	}
	d.mu.Unlock()
	h.adjust()
}

func (d *durable) holding() *hand {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hand
}

// drop ends the hand: nothing is acknowledged under it any more.
func (h *hand) drop() {
	d := h.durable
	// The contexts first: a handler must have been told before its claim is forgotten. The end of
	// the session may still be on its way to them, and they are to have its cause.
	h.cancel(cmp.Or(context.Cause(h.claimer.Context()), consensus.ErrClosed))
	d.mu.Lock()
	if d.hand == h {
		d.hand = nil
	}
	d.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.claims)
	clear(h.heard)
	h.ends, h.open = nil, 0
	h.gone()
}

// gone tells who waits that there are no claims. h.mu is held.
func (h *hand) gone() {
	if h.empty != nil && len(h.claims) == 0 {
		close(h.empty)
		h.empty = nil
	}
}

// assigned takes new claims.
func (h *hand) assigned(a machine.Assignment) {
	h.mu.Lock()
	if a.Total > h.total { // what comes late says what the ledger believed before
		h.hear(&a)
	}
	var fresh []*job
	newest := h.newest
	for i := range a.Tasks {
		t := &a.Tasks[i]
		newest = max(newest, t.Claim)
		// A copy, perhaps of a claim that has ended: its task must not start again. If others
		// overtook it, the session has missed it, and the ledger is asked: it is handed back.
		if t.Claim <= h.newest {
			continue
		}
		// Told late: the claim was handed back when we first saw it in the ledger.
		if _, no := h.refused[t.Claim]; no || h.ctx.Err() != nil {
			continue
		}
		j := h.job(t)
		// An open claim of the same task is replaced by this one, and is counted already.
		if c := h.claims[t.ID]; c == nil || c.ended {
			h.open++
		}
		h.claims[t.ID] = &claim{job: j}
		fresh = append(fresh, j)
	}
	h.newest = newest
	h.mu.Unlock()
	for _, j := range fresh {
		// Outside of the lock, because a worker that ends its job at once takes it.
		h.durable.addForeign(j)
	}
	h.adjust()
}

func (h *hand) job(t *machine.Assigned) *job {
	return &job{
		id: durableID(t.ID), number: uint64(t.ID), claim: t.Claim,
		attempt: int32(t.Attempt), failed: int32(t.Attempt) - 1 - int32(t.Lost),
		orderKey: t.OrderKey, submitted: t.Submitted, payload: t.Payload, checkpoint: t.Checkpoint, hand: h,
		own: allowance{int(t.Own.Attempts), time.Duration(t.Own.Timeout)}.kept(),
	}
}

// current returns the claim of a job if it is still ours. h.mu is held.
func (h *hand) current(j *job) *claim {
	c := h.claims[machine.TaskID(j.number)]
	// By pointer: a task that came back to this node under another claim is another job.
	if c == nil || c.job != j || h.ctx.Err() != nil {
		return nil
	}
	return c
}

func (d *durable) begin(ctx context.Context, j *job) (context.Context, context.CancelFunc, bool) {
	h := j.hand
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.current(j)
	// Nothing is started under a session that a suspend has ended unnoticed: ctx ends a moment later.
	if c == nil || c.ended || !h.claimer.Valid() {
		return nil, nil, false
	}
	// Under the lock, so that a cancellation finds either no attempt or its ctx.
	ctx, c.cancel = context.WithCancelCause(ctx)
	cancel := c.cancel
	unhook := context.AfterFunc(h.ctx, func() { cancel(context.Cause(h.ctx)) })
	return ctx, func() { unhook(); cancel(nil) }, true
}

func (d *durable) end(j *job, v verdict) {
	if d.engine.ctx.Err() != nil {
		return // it was interrupted by Close: the session has not heard of that yet, and might tell
	}
	j.hand.end(j, j.ended(v))
}

// ended is the end of an attempt as the ledger is told.
func (j *job) ended(v verdict) machine.End {
	if v.end == snooze { // it has not failed, and the text of the last one that has is kept
		v.err = ""
	}
	return machine.End{
		ID: machine.TaskID(j.number), Claim: j.claim, How: machine.TaskEnd(v.end), Delay: uint64(v.delay),
		Err: v.err, Result: v.result, Checkpoint: v.checkpoint,
	}
}

func (d *durable) release(j *job) {
	j.hand.end(j, machine.End{ID: machine.TaskID(j.number), Claim: j.claim, How: machine.EndRelease})
}

// hungry is called when a worker ran out of work, and when there are others.
func (d *durable) hungry() {
	if h := d.holding(); h != nil {
		h.adjust()
		return
	}
	if len(d.crew()) > 0 {
		d.lease.join(d)
	}
}

// end queues the end of an attempt for the ledger.
func (h *hand) end(j *job, e machine.End) { h.confirm(j, e, nil) }

// confirm is end for somebody who waits for the ledger's word. False: there will be none.
func (h *hand) confirm(j *job, e machine.End, heard func(current bool)) bool {
	h.mu.Lock()
	c := h.current(j)
	// T1: whatever a handler says after its claim was lost is said to nobody.
	if c == nil || c.ended {
		h.mu.Unlock()
		return false // lost, cancelled, or given to somebody else: nothing is acknowledged
	}
	c.ended = true
	if heard != nil {
		h.heard[j.claim] = heard
	}
	h.open--
	h.report(e)
	h.mu.Unlock()
	h.adjust()
	return true
}

// report queues an end. h.mu is held.
func (h *hand) report(e machine.End) {
	h.ends = append(h.ends, e)
	if !h.sending {
		h.sending = true
		h.engineRun(h.send)
	}
}

func (h *hand) engineRun(fn func()) { h.durable.engine.run(fn) }

const (
	batchEnds  = 1024
	batchBytes = 256 << 10
	maxBehind  = 4096 // ends that the ledger has not got yet: with more, nothing more is wanted
)

// send reports ends, one command after the other, until there are no more: what
// ends while one is on its way goes with the next.
func (h *hand) send() {
	for {
		runtime.Gosched() // tasks that came together end together: one command for them
		batch := h.batch()
		if batch == nil || !h.finish(batch) {
			return
		}
	}
}

// batch takes the ends that go next.
func (h *hand) batch() []machine.End {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, size := 0, 0
	for ; n < min(len(h.ends), batchEnds); n++ {
		e := &h.ends[n]
		// One end always fits: a result has 64 KiB at most.
		if size += len(e.Result) + len(e.Checkpoint) + len(e.Err) + 32; size > batchBytes && n > 0 {
			break
		}
	}
	if n == 0 || h.ctx.Err() != nil {
		h.sending = false
		return nil
	}
	batch := h.ends[:n:n]
	h.ends = h.ends[n:]
	return batch
}

// finish reports the batch until the ledger has it. False: the session has ended,
// and its claims with it.
func (h *hand) finish(batch []machine.End) bool {
	for pause, said := 10*time.Millisecond, (time.Time{}); ; {
		var answer machine.FinishAnswer
		err := h.do(machine.OpFinish, &machine.Finish{Queue: h.durable.queue, Ends: batch}, &answer)
		if err == nil {
			h.acknowledged(batch, answer.Refused)
			return true
		}
		if h.ctx.Err() != nil {
			return false
		}
		h.durable.engine.retries(&said, "ends of attempts could not be reported", err, "queue", h.durable.queue, "ends", len(batch), "again", pause)
		if !h.durable.engine.sleep(pause) {
			return false
		}
		pause = min(2*pause, time.Second)
	}
}

// answerTime is how long an answer is waited for before the same command is sent again:
// longer than a change of leader takes.
const answerTime = 5 * time.Second

// do sends a command and insists on its answer. A hand has one command of a kind on its way
// at a time, so an answer that got lost would hold up all that follow until the session ends.
// The answer's Body goes to answer, unless that is nil.
func (h *hand) do(op machine.Op, body, answer machine.Message) error {
	judge := func(res machine.Result) (any, error) {
		if err := refused(res); err != nil || answer == nil {
			return nil, err
		}
		return nil, machine.Decode(res.Body, answer)
	}
	send := func(ctx context.Context) error {
		res, err := h.claimer.Do(ctx, op, body)
		session.OnRetry(err, judge)
		if err == nil {
			_, err = judge(res)
		}
		return err
	}
	for {
		ctx, cancel := context.WithTimeout(h.ctx, answerTime)
		err := send(ctx)
		cancel()
		unknown, ok := errors.AsType[*consensus.UnknownError](err)
		if !ok || h.ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		send = unknown.Retry
	}
}

// acknowledged notes that the ledger has the ends of a batch; refused are the places of those
// whose task was no longer ours.
func (h *hand) acknowledged(batch []machine.End, refused []uint64) {
	h.mu.Lock()
	if h.ctx.Err() == nil {
		for i := range batch {
			token := batch[i].Claim
			if c := h.claims[batch[i].ID]; c != nil && c.job.claim == token {
				delete(h.claims, batch[i].ID)
			}
			if heard := h.heard[token]; heard != nil {
				delete(h.heard, token)
				heard(!slices.Contains(refused, uint64(i)))
			}
		}
		h.gone()
	}
	h.mu.Unlock()
	h.adjust()
}

// revoke stops the handler of a task that was cancelled. Its claim goes on until the
// ledger has heard that the handler has returned, because the next of its lane waits
// for that; what has not been started has stopped already.
func (h *hand) revoke(id machine.TaskID, token machine.Token) {
	h.mu.Lock()
	c := h.claims[id]
	var cancel context.CancelCauseFunc
	switch {
	case c == nil || c.job.claim != token:
		h.disown(id, token)
	case c.ended: // its end is on the way, and stops it as well
	case c.cancel != nil:
		cancel = c.cancel
	default:
		c.ended = true
		h.open--
		h.report(machine.End{ID: id, Claim: token, How: machine.EndRelease})
	}
	h.mu.Unlock()
	if cancel != nil {
		cancel(ErrCancelled)
	}
	h.adjust()
}

// disown hands back, once, a claim that we were not told of, or have ended before: in
// that case it changes nothing. h.mu is held.
func (h *hand) disown(id machine.TaskID, token machine.Token) {
	if _, told := h.refused[token]; told || h.ctx.Err() != nil {
		return
	}
	h.refused[token] = struct{}{}
	h.report(machine.End{ID: id, Claim: token, How: machine.EndRelease})
}

// reported waits until the ledger has the end of every claim.
func (d *durable) reported(ctx context.Context) error {
	h := d.holding()
	if h == nil {
		return nil
	}
	h.mu.Lock()
	if len(h.claims) == 0 {
		h.mu.Unlock()
		return nil
	}
	if h.empty == nil {
		h.empty = make(chan struct{})
	}
	empty := h.empty
	h.mu.Unlock()
	select {
	case <-empty:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("not all ends are reported: %w", context.Cause(ctx))
	}
}
