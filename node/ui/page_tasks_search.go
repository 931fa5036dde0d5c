package ui

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// The views of this file read one bounded part of a queue. The page asks for part after part, so that it can show
// progress and stop.

// searchHeader carries the texts of a search, encoded like a URL's query. They are not in the URL, which proxies log.
const searchHeader = "Clatter-Search"

var errTextsNeedValues = fmt.Errorf("%w: errors and payloads can be searched only with the permission %s",
	errForbidden, ReadValues)

// searchOf returns the search that a request describes. It has at least one text, so a proxy that drops the header
// cannot turn it into a list of all tasks. The page knows such a proxy by the header's name in the error, and then
// sends a search by key alone in the URL.
func (d *dashboard) searchOf(r request) (inspect.Search, error) {
	// The check lets every GET pass, so it is shown a POST.
	posted := *r.http
	posted.Method = http.MethodPost
	if err := d.origins.Check(&posted); err != nil {
		return inspect.Search{}, fmt.Errorf("%w: %v", errForbidden, err)
	}

	texts, err := url.ParseQuery(r.http.Header.Get(searchHeader))
	if len(texts) == 0 && r.Has("key") {
		texts.Set("key", r.Get("key"))
	}
	if err != nil || len(texts) == 0 { // err would quote the header
		return inspect.Search{}, fmt.Errorf("%w: the header %s is missing or malformed; a proxy must pass it on",
			consensus.ErrInvalid, searchHeader)
	}

	s := r.search()
	fields := map[string]*string{"key": &s.Key, "error": &s.Err, "payload": &s.Payload, "exact": &s.ErrDigest}
	for name, values := range texts {
		field, ok := fields[name]
		if !ok || len(values) != 1 || values[0] == "" {
			return inspect.Search{}, fmt.Errorf("%w: the header %s takes key, error, exact and payload, each once and not empty",
				consensus.ErrInvalid, searchHeader)
		}
		*field = values[0]
	}

	if (s.Err != "" || s.ErrDigest != "" || s.Payload != "") && !r.readValues {
		return inspect.Search{}, errTextsNeedValues
	}
	return s, nil
}

// searchTasks continues a search until it has "limit" rows. With "ids" it reads again those of the tasks found
// earlier that still match.
func (d *dashboard) searchTasks(ctx context.Context, r request) (any, error) {
	s, err := d.searchOf(r)
	if err != nil {
		return nil, err
	}

	s.Limit = listedTasks
	if r.Has("limit") {
		if s.Limit, err = strconv.Atoi(r.Get("limit")); err != nil || s.Limit < 1 || s.Limit > listedTasks {
			return nil, fmt.Errorf("%w: the limit must be between 1 and %d", consensus.ErrInvalid, listedTasks)
		}
	}

	if r.Has("ids") {
		// The key may have matched as an ID, and a task's keys do not change.
		s.IDs, s.Key = first(strings.Split(r.Get("ids"), ","), listedTasks), ""
	}
	return d.listTasks(ctx, r, s)
}

// countView is a part of a count. It has no errors, because a search by key needs no permission.
type countView struct {
	Tasks    int    `json:"tasks"`
	Seen     string `json:"seen,omitempty"` // which they are, for an action on them
	Examined int    `json:"examined"`
	Next     string `json:"next,omitempty"`
}

// countTasks counts the matches of a search.
func (d *dashboard) countTasks(ctx context.Context, r request) (any, error) {
	s, err := d.searchOf(r)
	if err != nil {
		return nil, err
	}
	return d.count(ctx, r, s)
}

// identifyTasks is countTasks for all tasks in some states.
func (d *dashboard) identifyTasks(ctx context.Context, r request) (any, error) {
	return d.count(ctx, r, r.search())
}

func (d *dashboard) count(ctx context.Context, r request, s inspect.Search) (countView, error) {
	s.Identify = true
	t, err := d.tally(ctx, r, s, d.queues.Tally)
	return countView{Tasks: t.Tasks, Seen: t.Seen.String(), Examined: t.Examined, Next: t.Next}, err
}

// countUnsearched counts the finished tasks that a search by payload misses, because their payloads were not kept.
func (d *dashboard) countUnsearched(ctx context.Context, r request) (any, error) {
	s, err := d.searchOf(r)
	if err != nil {
		return nil, err
	}
	return d.tally(ctx, r, s, d.queues.Unsearched)
}

type errorsView struct {
	inspect.Tally
	Errors []errorRow `json:"errors"`
}

type errorRow struct {
	inspect.ErrorCount
	Exact string `json:"exact"` // the text of that name in a search finds only this error
}

// countErrors counts the errors of the tasks in some states. With "failing" it leaves out the tasks whose last attempt
// has not failed.
func (d *dashboard) countErrors(ctx context.Context, r request) (any, error) {
	if !r.readValues {
		return nil, errTextsNeedValues
	}

	s := r.search()
	s.Failing = r.Has("failing")
	t, err := d.tally(ctx, r, s, d.queues.Tally)

	v := errorsView{Tally: t}
	for _, e := range t.Errors {
		v.Errors = append(v.Errors, errorRow{e, e.Digest()})
	}
	return v, err
}

func (d *dashboard) tally(ctx context.Context, r request, s inspect.Search, count inspect.TallyFunc) (inspect.Tally, error) {
	if err := d.needLeader(ctx, "tasks"); err != nil {
		return inspect.Tally{}, err
	}

	t, err := count(ctx, r.Get("queue"), s)
	t.Next = continuation(t.Next, t.Until)
	return t, err
}
