package saga

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
)

const (
	defaultPage = 100
	maxPage     = 1000
)

// Inspector lists, signals and repairs the runs of any saga, without its steps or its Go type. Its
// methods may be called from any goroutine. The texts that it returns are exact, so escape them for
// display.
type Inspector struct{ host Host }

// Inspect returns an Inspector that asks through h. It sends nothing and needs no Close.
func Inspect(h Host) *Inspector { return &Inspector{h} }

// Page selects part of a list. Each page is read at its own moment.
type Page struct {
	After string // the next that was returned with the previous page; "" for the first
	Limit int    // default 100, at most 1000
}

func (p Page) limit() (int, error) {
	switch {
	case p.Limit < 0 || p.Limit > maxPage:
		return 0, invalid("the page's limit", "is %d, and must be 1 to %d", p.Limit, maxPage)
	case len(p.After) > MaxID:
		return 0, invalid("the page's start", "has %d bytes, at most %d are allowed", len(p.After), MaxID)
	case p.Limit == 0:
		return defaultPage, nil
	}
	return p.Limit, nil
}

// Info describes a saga.
type Info struct {
	Name      string `json:"name"`
	Active    int    `json:"active"`     // runs that are going forward or back, counted by their tasks
	Stuck     int    `json:"stuck"`      // counted up to one page
	MoreStuck bool   `json:"more_stuck"` // there are more than Stuck
	Workers   int    `json:"workers"`    // nodes that call Handle
}

// RunInfo describes a run. ID, Status, Step and Err are those of [Run].
type RunInfo struct {
	Saga     string    `json:"saga"`
	ID       string    `json:"id"`
	Status   Status    `json:"status"`
	Step     string    `json:"step"`
	Err      string    `json:"error"`
	Steps    []string  `json:"steps"`     // as the run was started
	Final    string    `json:"final"`     // the point of no return, or ""
	Undo     bool      `json:"undo"`      // the run has turned back
	Failures int       `json:"failures"`  // failed attempts of the call that is due
	CanAbort bool      `json:"can_abort"` // Abort would turn it back
	Started  time.Time `json:"started"`   // by the clock of the node that wrote it
	Updated  time.Time `json:"updated"`
	State    []byte    `json:"-"` // msgpack; only [Inspector.Run] sets it

	CanSkip      bool      `json:"can_skip"`             // Skip or SkipUndo would accept Step
	Skipped      []string  `json:"skipped,omitempty"`    // steps whose Do or Undo was skipped
	AwaitsSignal bool      `json:"awaits_signal"`        // to Step
	WaitsUntil   time.Time `json:"waits_until,omitzero"` // end of the step's wait, or of a pause above a minute
	Deadline     time.Time `json:"deadline,omitzero"`
}

// printable returns the zero time for one that JSON cannot hold, such as a user's "never".
func printable(t time.Time) time.Time {
	if t.Year() < 1 || t.Year() > 9999 {
		return time.Time{}
	}
	return t
}

func (s *store) info(r *record) RunInfo {
	now := time.Now()
	timely := r.overdue(now) == ""
	info := RunInfo{
		Saga: s.name, ID: r.id, Status: r.status(), Step: r.step(), Err: r.errText(), Steps: r.Steps,
		Undo: r.Undo, Failures: r.Failures, CanAbort: r.canAbort(), CanSkip: r.canSkip() && timely, Skipped: r.Skipped,
		AwaitsSignal: r.awaitsSignal() && timely && !r.plan.waitEnded(now),
		WaitsUntil:   printable(r.waitsUntil()), Deadline: printable(r.plan.Deadline),
		Started: time.Unix(0, r.Started), Updated: time.Unix(0, r.Updated),
	}
	if r.Final < len(r.Steps) {
		info.Final = r.Steps[r.Final]
	}
	return info
}

// Sagas returns a page of the sagas that have unfinished or retained runs, sorted by name. next is ""
// after the last page.
func (in *Inspector) Sagas(ctx context.Context, p Page) (sagas []Info, next string, err error) {
	names, next, err := in.names(ctx, p)
	sagas = make([]Info, len(names))
	for i := 0; i < len(names) && err == nil; i++ {
		sagas[i], _, err = in.describe(ctx, names[i])
	}
	if err != nil {
		return nil, "", fmt.Errorf("list sagas: %w", err)
	}
	return sagas, next, nil
}

// Saga returns one saga. The error is [ErrNotFound] if it has no worker and no run was ever started.
func (in *Inspector) Saga(ctx context.Context, name string) (Info, error) {
	info, used, err := in.describe(ctx, name)
	if err == nil && !used {
		err = errUnknownSaga
	}
	if err != nil {
		return Info{}, fmt.Errorf("get saga %s: %w", display.Quote(name), err)
	}
	return info, nil
}

func (in *Inspector) names(ctx context.Context, p Page) (names []string, next string, err error) {
	limit, err := p.limit()
	if err != nil {
		return nil, "", err
	}
	if err := checkHost(in.host); err != nil {
		return nil, "", err
	}
	for e, err := range in.host.KV(Prefix).Children(ctx, "") {
		if err != nil {
			return nil, "", err
		}
		dir, isDir := strings.CutSuffix(e.Key, "/")
		if name := unescapeName.Replace(dir); isDir && name > p.After && checkText("", name, MaxName) == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	var page []string
	for _, name := range names {
		switch has, err := in.hasRuns(ctx, name); {
		case err != nil:
			return nil, "", err
		case has && len(page) == limit:
			return page, page[limit-1], nil
		case has:
			page = append(page, name)
		}
	}
	return page, "", nil
}

// hasRuns reports whether a saga has other keys than those of its workers.
func (in *Inspector) hasRuns(ctx context.Context, name string) (bool, error) {
	for e, err := range in.host.KV(Prefix+escapeName.Replace(name)+"/").Children(ctx, "") {
		if err != nil || e.Key != workersDir {
			return err == nil, err
		}
	}
	return false, nil
}

func (in *Inspector) describe(ctx context.Context, name string) (info Info, used bool, err error) {
	s, err := newStore(in.host, name)
	if err != nil {
		return Info{}, false, err
	}
	stuck, more, err := s.page(ctx, stuckDir, "", maxPage)
	if err != nil {
		return Info{}, false, err
	}
	q, err := s.stats(ctx)
	info = Info{Name: name, Active: int(q.Ready + q.Scheduled + q.Running + q.Retry), Stuck: len(stuck), MoreStuck: more, Workers: len(q.Workers)}
	return info, info != Info{Name: name} || q.Succeeded+q.Failed > 0, err
}

func (in *Inspector) checkKnown(ctx context.Context, saga string) error {
	_, used, err := in.describe(ctx, saga)
	if err == nil && !used {
		return errUnknownSaga
	}
	return err
}

// onRun calls fn with a saga's store. If the run is not found, the error says whether the saga is unknown.
func (in *Inspector) onRun(ctx context.Context, op, saga, id string, fn func(*store) error) error {
	s, err := newStore(in.host, saga)
	if err != nil {
		return runError(op, saga, id, err)
	}
	if err = fn(s); errors.Is(err, ErrNotFound) && errors.Is(in.checkKnown(ctx, saga), errUnknownSaga) {
		return runError(op, saga, id, errUnknownSaga)
	}
	return err
}

// Unfinished returns a page of a saga's running, undoing and stuck runs, sorted by ID. A page of runs
// with large states can be shorter than its limit. next is "" after the last page. The error is
// [ErrNotFound] for a saga that is unknown to [Inspector.Saga].
func (in *Inspector) Unfinished(ctx context.Context, saga string, p Page) (runs []RunInfo, next string, err error) {
	return in.runs(ctx, saga, openDir, p)
}

// Stuck is like [Inspector.Unfinished], but reads only the stuck runs.
func (in *Inspector) Stuck(ctx context.Context, saga string, p Page) (runs []RunInfo, next string, err error) {
	return in.runs(ctx, saga, stuckDir, p)
}

func (in *Inspector) runs(ctx context.Context, saga, dir string, p Page) (runs []RunInfo, next string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("list the runs of saga %s: %w", display.Quote(saga), err)
		}
	}()

	s, err := newStore(in.host, saga)
	if err != nil {
		return nil, "", err
	}
	limit, err := p.limit()
	if err != nil {
		return nil, "", err
	}

	entries, more, err := s.page(ctx, dir, p.After, limit)
	if err == nil && len(entries) == 0 { // a mistyped name must not look like a healthy saga
		err = in.checkKnown(ctx, saga)
	}
	if err != nil {
		return nil, "", err
	}

	runs = make([]RunInfo, len(entries))
	for i, e := range entries {
		if r, err := decodeRecord(e.Key, e.Value, e.Rev); err != nil { // it must not hide the others
			runs[i] = RunInfo{Saga: saga, ID: e.Key, Status: Stuck, Err: err.Error()}
		} else {
			runs[i] = s.info(r)
		}
	}

	if more {
		next = entries[len(entries)-1].Key
	}
	return runs, next, nil
}

// Run returns one run with its state, also a finished one. The error is [ErrNotFound] if there is none.
func (in *Inspector) Run(ctx context.Context, saga, id string) (info RunInfo, err error) {
	err = in.onRun(ctx, "get", saga, id, func(s *store) error {
		r, _, err := s.find(ctx, id)
		if err == nil {
			info = s.info(r)
			info.State = r.State
		}
		return runError("get", saga, id, err)
	})
	return info, err
}

// Abort is [Saga.Abort] for the saga of that name.
func (in *Inspector) Abort(ctx context.Context, saga, id, reason string) error {
	return in.onRun(ctx, "abort", saga, id, func(s *store) error {
		return s.audited(ctx, audit.AbortSaga, id, s.abort(callctx.WithOperatorHeadroom(ctx), id, reason, false))
	})
}

// Redrive is [Saga.Redrive] for the saga of that name.
func (in *Inspector) Redrive(ctx context.Context, saga, id string) error {
	return in.onRun(ctx, "redrive", saga, id, func(s *store) error {
		return s.audited(ctx, audit.RedriveSaga, id, s.redrive(callctx.WithOperatorHeadroom(ctx), id))
	})
}

// Discard deletes a [Stuck] run with its state. Nothing is undone, and a Start with its ID begins a new
// run. It also accepts a damaged record, and any unfinished run of a saga that has no worker, because
// only a worker can make a run stuck. Errors: [ErrNotStuck], [ErrNotFound], and those of a transaction.
func (in *Inspector) Discard(ctx context.Context, saga, id string) error {
	return in.onRun(ctx, "discard", saga, id, func(s *store) error { return s.audited(ctx, audit.DiscardSaga, id, s.discard(ctx, id)) })
}
