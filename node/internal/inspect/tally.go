package inspect

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxErrors     = 1000 // the error texts that a Tally tells apart
	comparedRows  = 50   // the most frequent errors, whose search texts are chosen to differ
	maxCandidates = 16   // the parts of an error that are tried as its search text
)

// Tally counts tasks and their errors.
type Tally struct {
	Tasks    int          `json:"tasks"`
	Errors   []ErrorCount `json:"errors"`         // the most frequent first
	Other    int          `json:"other"`          // tasks whose errors did not fit into Errors
	Examined int          `json:"examined"`       // see Page.Examined
	Next     string       `json:"next,omitempty"` // "" after the last part
}

// ErrorCount is the number of tasks whose last error is exactly Err.
type ErrorCount struct {
	Err    string `json:"err"`
	Tasks  int    `json:"tasks"`
	Search string `json:"search"` // a part of Err that Search.Err accepts; other errors may contain it too
}

// Tally counts a part of the tasks that s selects, without reading their payloads. For the rest, call it again with
// From set to Next. It ignores s.Limit.
func (in *Inspector) Tally(ctx context.Context, queue string, s Search) (Tally, error) {
	s.Limit, s.Payloads = MaxPage, false
	page, err := in.Tasks(ctx, queue, s)
	if err != nil {
		return Tally{}, err
	}

	part := Tally{Tasks: len(page.Tasks), Examined: page.Examined, Next: page.Next}
	for i := range page.Tasks {
		if text := page.Tasks[i].Err; text != "" {
			part.Errors = append(part.Errors, ErrorCount{Err: text, Tasks: 1})
		}
	}

	merged := Tally{Errors: []ErrorCount{}}
	merged.Add(part)
	return merged, nil
}

// Add adds the next part. It keeps the most frequent errors, and counts the tasks of the others in Other. An error
// that was left out and comes again starts from zero, so its count is then too low.
func (t *Tally) Add(next Tally) {
	t.Tasks += next.Tasks
	t.Other += next.Other
	t.Examined += next.Examined
	t.Next = next.Next

	index := make(map[string]int, len(t.Errors))
	for i, e := range t.Errors {
		index[e.Err] = i
	}
	for _, e := range next.Errors {
		if i, known := index[e.Err]; known {
			t.Errors[i].Tasks += e.Tasks
			continue
		}
		index[e.Err] = len(t.Errors)
		e.Search = searchText(e.Err, nil)
		t.Errors = append(t.Errors, e)
	}

	slices.SortFunc(t.Errors, func(a, b ErrorCount) int {
		return cmp.Or(cmp.Compare(b.Tasks, a.Tasks), strings.Compare(a.Err, b.Err))
	})
	kept := min(len(t.Errors), maxErrors)
	for _, e := range t.Errors[kept:] {
		t.Other += e.Tasks
	}
	t.Errors = slices.Delete(t.Errors, kept, len(t.Errors))

	top := t.Errors[:min(kept, comparedRows)]
	for i := range top {
		top[i].Search = searchText(top[i].Err, top)
	}
}

// searchText returns the part of an error by which a user can search for it: the first of its candidates that none
// of the others contains, or else the first of all.
func searchText(err string, others []ErrorCount) string {
	candidates := searchCandidates(err)
	for _, text := range candidates {
		if !slices.ContainsFunc(others, func(e ErrorCount) bool { return e.Err != err && strings.Contains(e.Err, text) }) {
			return text
		}
	}

	if len(candidates) == 0 {
		return ""
	}
	return candidates[0]
}

// searchCandidates returns the first lines of an error. Any control character or invalid byte ends a line, since
// those survive neither JSON nor a text field. Of a long line it returns the end, where Go puts the cause, and then
// the start.
func searchCandidates(err string) (texts []string) {
	for line := range strings.FieldsFuncSeq(err, func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }) {
		switch {
		case len(texts) >= maxCandidates:
			return texts
		case len(line) > MaxText:
			texts = append(texts, strings.ToValidUTF8(line[len(line)-MaxText:], ""), strings.ToValidUTF8(line[:MaxText], ""))
		case strings.TrimSpace(line) != "":
			texts = append(texts, line)
		}
	}
	return texts
}
