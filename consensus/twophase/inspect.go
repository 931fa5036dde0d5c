package twophase

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
)

// Branch is a prepared branch.
type Branch struct {
	Participant string `json:"participant"` // that lists it
	ID          ID     `json:"id"`

	// Foreign reports that recovery leaves the branch alone. It has this coordinator's name, but is
	// from before a restore, from another cluster, or of a participant that was not passed to Open.
	Foreign bool `json:"foreign"`
}

func (c *Coordinator) branchOf(part string, b listed, now era) Branch {
	return Branch{Participant: part, ID: b.id, Foreign: b.era != now || c.byTag[b.participant] != part}
}

// InDoubt asks the participants for this coordinator's prepared branches, and returns them sorted by
// ID. The branches of running transactions are among them. It needs a quorum.
//
// If some participants fail, it returns the branches of the others along with the error.
func (c *Coordinator) InDoubt(ctx context.Context) ([]Branch, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	// Read first as well, because a participant that hangs uses up ctx.
	now, err := c.records.currentEra(ctx)
	if err != nil {
		return nil, c.wrap(err)
	}
	lists := make([][]listed, len(c.names))
	errs := inParallel(len(c.names), func(i int) (err error) {
		lists[i], err = c.list(ctx, c.names[i])
		return err
	})
	if after, err := c.records.currentEra(ctx); err == nil {
		now = after
	}
	var all []Branch
	for i, part := range c.names {
		for _, b := range lists[i] {
			all = append(all, c.branchOf(part, b, now))
		}
	}
	slices.SortStableFunc(all, func(a, b Branch) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b Branch) bool { return a.ID == b.ID }), c.wrap(errors.Join(errs...))
}

// Status is what the cluster knows about one coordinator.
type Status struct {
	Name string `json:"name"`

	// Recoverer is the node whose Run is elected. If it is empty, nothing is being recovered and
	// Report may be out of date.
	Recoverer string `json:"recoverer"`

	Open    int       `json:"open"`    // transactions that are not decided yet
	Decided []Decided `json:"decided"` // oldest first
	Report  Report    `json:"report"`
}

// Decided is a committed transaction whose branches may not all have committed yet.
type Decided struct {
	Transaction string    `json:"transaction"`
	At          time.Time `json:"at"` // by its coordinator's clock
	Branches    []Branch  `json:"branches"`

	// Lost says, by participant, why a branch has not committed and never will; see [ErrHeuristic].
	// The record then stays, and holds the transaction's tasks, until an operator deletes Key.
	Lost map[string]string `json:"lost,omitempty"`
	Key  string            `json:"key"`
}

// Names returns the sorted names of the coordinators that have a report or a transaction record.
// A coordinator has a report once its Run has been elected.
func Names(ctx context.Context, h Host) ([]string, error) {
	if isNil(h) {
		return nil, fmt.Errorf("list coordinators: %w: the host is nil", consensus.ErrInvalid)
	}
	var names []string
	for e, err := range h.KV(reportsDir).Scan(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("list coordinators: %w", err)
		}
		names = append(names, e.Key)
	}
	for e, err := range h.KV(recordsDir).Children(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("list coordinators: %w", err)
		}
		if name, err := url.PathUnescape(strings.TrimSuffix(e.Key, "/")); err == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return checkName("coordinator", name) != nil }), nil
}

// Inspect returns the status of a coordinator from the cluster alone, so it needs neither
// participants nor a database driver. A name that was never used has an empty status.
func Inspect(ctx context.Context, h Host, name string) (Status, error) {
	s, err := inspect(ctx, h, name)
	if err != nil {
		return Status{}, fmt.Errorf("inspect coordinator %s: %w", display.Quote(name), err)
	}
	return s, nil
}

func inspect(ctx context.Context, h Host, name string) (Status, error) {
	s := Status{Name: name, Decided: []Decided{}, Report: Report{InDoubt: []Doubt{}, Unreachable: []Unreachable{}}}
	if isNil(h) {
		return s, fmt.Errorf("%w: the host is nil", consensus.ErrInvalid)
	}
	if err := checkName("coordinator", name); err != nil {
		return s, err
	}
	leader, err := h.Election(Prefix + name).Leader(ctx)
	if err != nil && !errors.Is(err, election.ErrNoLeader) {
		return s, err
	}
	s.Recoverer = leader.Node

	records := recordsOf(h, name)
	e, err := records.store.Get(ctx, reportsDir+name)
	if err == nil {
		err = json.Unmarshal(e.Value, &s.Report)
	}
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return s, fmt.Errorf("read its report: %w", err)
	}

	all, err := records.read(ctx)
	if err != nil {
		return s, err
	}
	now, err := records.currentEra(ctx)
	if err != nil {
		return s, err
	}
	for transaction, rec := range all {
		switch rec.State {
		case StateOpen:
			s.Open++
		case StateCommit:
			d := Decided{Transaction: transaction, At: rec.Decided, Lost: rec.Lost, Key: records.key(transaction)}
			for _, part := range rec.Participants {
				d.Branches = append(d.Branches, Branch{part, records.branch(transaction, rec, part), rec.era() != now})
			}
			s.Decided = append(s.Decided, d)
		}
	}
	slices.SortFunc(s.Decided, func(a, b Decided) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Transaction, b.Transaction))
	})
	return s, nil
}
