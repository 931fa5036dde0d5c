package ui

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// saga.Inspector lists neither finished runs nor runs by prefix, so their IDs are read from the keys of the saga.
// These directories and the escaping of its name are the stored format of package saga.
const (
	unfinishedRuns = "open/"
	finishedRuns   = "end/finished/"
)

var escapeSagaName = strings.NewReplacer("%", "%25", "/", "%2F")

const foundRuns = 20 // in a page; each costs up to two reads

// findRuns returns a page of the runs in some directories whose IDs begin with a prefix, sorted by ID.
func (d *dashboard) findRuns(
	ctx context.Context, name, prefix, after string, dirs ...string,
) (runs []saga.RunInfo, next string, err error) {
	if len(prefix) > saga.MaxID || len(after) > saga.MaxID {
		return nil, "", fmt.Errorf("%w: a run's ID has at most %d bytes", consensus.ErrInvalid, saga.MaxID)
	}
	ids, next, err := d.runIDs(ctx, name, prefix, after, dirs)
	if err != nil {
		return nil, "", fmt.Errorf("list the runs of saga %s: %w", display.Quote(name), err)
	}

	sagas := saga.Inspect(d.node)
	if len(ids) == 0 { // a mistyped saga must not look like one without runs
		_, err := sagas.Saga(ctx, name)
		return nil, "", err
	}

	for _, id := range ids {
		switch run, err := sagas.Run(ctx, name, id); {
		case err == nil:
			run.State = nil
			runs = append(runs, run)
		case errors.Is(err, saga.ErrNotFound): // its retention has just ended
		case errors.Is(err, saga.ErrDamaged): // it must not hide the others
			runs = append(runs, saga.RunInfo{Saga: name, ID: id, Status: saga.Stuck, Err: err.Error()})
		default:
			return nil, "", err
		}
	}
	return runs, next, nil
}

// runIDs merges one page of each directory. A run that finishes meanwhile is found if unfinishedRuns comes first.
func (d *dashboard) runIDs(
	ctx context.Context, name, prefix, after string, dirs []string,
) (ids []string, next string, err error) {
	for _, dir := range dirs {
		dir = saga.Prefix + escapeSagaName.Replace(name) + "/" + dir
		page, _, err := d.query(ctx, ask.KeysFrom(dir+prefix, dir+after+"\x00", foundRuns))
		if err != nil {
			return nil, "", err
		}

		for i := range page.Entries {
			ids = append(ids, strings.TrimPrefix(page.Entries[i].Key, dir))
		}
		if page.More && len(page.Entries) > 0 && (next == "" || ids[len(ids)-1] < next) {
			next = ids[len(ids)-1]
		}
	}

	// Beyond the end of a partial page, that directory may have further runs.
	ids = slices.DeleteFunc(ids, func(id string) bool { return next != "" && id > next })
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > foundRuns {
		return ids[:foundRuns], ids[foundRuns-1], nil
	}
	return ids, next, nil
}
