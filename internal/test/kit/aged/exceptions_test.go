package aged_test

import (
	"slices"
	"strings"
)

// exception allows stored fields to be unset because no command can set them. Most are in a type that
// other places set in full.
type exception struct {
	within []string // parts of the lines that lead to the fields; one of them must occur
	fields []string // parts of the fields' own lines, which follow
	reason string
}

var exceptions = []exception{
	{[]string{"h.writeEvents"}, []string{"&e.Session", "&e.Seq", "&e.N)"}, "the history keeps only events for watchers, which name no session or task"},
	{[]string{"h.Fields("}, []string{"&d.lineage"}, "a lineage is dropped when its wait is granted"},
	{[]string{"r.Fields("}, []string{"&r.token", "&due", "&d.wanted", "&d.reason", "&d.ending"}, "only a hold has a token or can be revoked"},
	{[]string{"r.result.Fields("}, []string{"&r.Code", "&r.Token"}, "a once key keeps only a success, and no command that grants a token takes one"},
	{[]string{"d.Declaration.Fields("}, []string{"&m.Withdraw"}, "a withdrawal removes its declaration"},
	{
		[]string{"o.values.LeadingFields(", "o.hidden.LeadingFields("}, []string{"&m.Queue", "&m.MaxReady", "&m.Retention", "&m.MaxCrashes", "&m.DeadRetention"},
		"these settings cannot be overridden",
	},
	{
		[]string{"e.stored.Fields("}, []string{"&m.Delay", "&m.Deadline", "&m.After", "&m.Carry", "&rare"},
		"the task of a stored schedule names no time and no other task",
	},
	{[]string{"task.go"}, []string{"m.Debounce.Fields(k)", "m.Grouping.Fields(k)", "&m.Gated"}, "only stored schedules keep a TaskSpec, and without these"},
	{[]string{"m.Filter.Fields("}, []string{"&none"}, "a filter with a text has its states after the text, and none here"},
	{[]string{"fields.go"}, []string{"&t.blames"}, "only versions 1 to 4 add to it"},
	{[]string{"q.keys().Write("}, []string{"k.Uint64(new(uint64))", "k.Count(0)"}, "a queue without fair keys writes constant zeros"},
	{[]string{"q.scheduler.TurnFields("}, []string{"&s.fair.unkeyedTurn"}, "only version 2 sets it"},
	{[]string{"numbers.go"}, []string{"&m.beyond."}, "only a backup on its way into a cluster has it"},
	{[]string{"history_erasure.go"}, []string{"&e.underWay"}, "the round would go on after the state is read, and change its history"},
	{[]string{"bucket.go"}, []string{"k.Uint64(&b.at)"}, "only versions 1 and 2 write it in this way"},
}

// withoutExceptions returns the problems that no exception covers, and the exceptions that cover none.
func withoutExceptions(problems []string) (left, unused []string) {
	for _, e := range exceptions {
		for _, within := range e.within {
			for _, field := range e.fields {
				before := len(problems)
				problems = slices.DeleteFunc(problems, func(problem string) bool {
					_, rest, found := strings.Cut(problem, within)
					return found && strings.Contains(rest, field)
				})
				if len(problems) == before {
					unused = append(unused, field+" within "+within+": "+e.reason)
				}
			}
		}
	}
	return problems, unused
}
