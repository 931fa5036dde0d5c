package machine

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	verbs["queue"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpQueue, &command.QueueSettings{
			Queue: a.word(0), MaxReady: a.number(a.option("ready", "0")), Retention: a.duration("retention"),
			MaxRunning: a.number(a.option("running", "0")), MaxCrashes: a.number(a.option("crashes", "0")),
			Every: a.duration("every"), Burst: a.number(a.option("burst", "0")), MaxPerKey: a.number(a.option("perkey", "0")),
		}
	}
	verbs["submit"] = func(_ *script, a args) (command.Op, command.Message) {
		c := &command.Submit{Queue: a.word(0)}
		for _, w := range a.words[1:] {
			if strings.Contains(w, "=") || w == "soft" || w == "untilstart" {
				continue
			}
			c.Tasks = append(c.Tasks, command.TaskSpec{
				Payload: a.payload(w), Delay: a.duration("delay"), Priority: uint8(a.number(a.option("priority", "0"))), Deadline: a.duration("deadline"),
				Unique: a.option("unique", ""), Window: a.duration("window"), OrderKey: a.option("order", ""),
				Needs: a.list("needs"), Soft: a.has("soft"), After: a.ids("after"), FairKey: a.option("fair", ""), UntilStart: a.has("untilstart"),
				Own: command.Allowance{Attempts: uint32(a.number(a.option("attempts", "0"))), Timeout: a.duration("timeout")},
			})
		}
		return command.OpSubmit, c
	}
	verbs["want"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpWant, &command.Want{
			Queue: a.word(0), N: a.number(a.word(1)), Labels: a.list("labels"), Reader: a.number(a.option("reader", "0")),
			Raise: a.has("raise"), Seen: command.Token(a.number(a.option("seen", "0"))),
		}
	}
	verbs["lend"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpLend, &command.Lend{For: a.duration("for")}
	}
	verbs["finish"] = func(s *script, a args) (command.Op, command.Message) {
		c := &command.Finish{Queue: a.word(0)}
		c.Raise = command.Raise{N: a.number(a.option("raise", "0")), Seen: command.Token(a.number(a.option("seen", "0")))}
		for _, w := range a.words[2:] {
			if strings.Contains(w, "=") {
				continue
			}
			id, claim, _ := strings.Cut(w, ":")
			c.Ends = append(c.Ends, command.End{
				ID: command.TaskID(a.number(id)), Claim: command.Token(a.number(claim)), How: ends[a.word(1)], Delay: a.duration("delay"),
				Err: a.option("err", ""), Result: []byte(a.option("result", "")), Checkpoint: []byte(a.option("checkpoint", "")),
				Node: a.option("node", ""), To: s.sessions[a.option("to", "")], Reader: a.number(a.option("reader", "0")),
			})
		}
		return command.OpFinish, c
	}
	verbs["drop"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpCancelTask, &command.CancelTask{ID: command.TaskID(a.number(a.word(0))), Reason: a.option("reason", "")}
	}
	verbs["pause"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpPause, &command.Pause{Queue: a.word(0), Paused: !a.has("off")}
	}
	for verb, purge := range map[string]bool{"redrive": false, "purge": true} {
		verbs[verb] = func(s *script, a args) (command.Op, command.Message) {
			return command.OpSweep, &command.Sweep{
				Queue: a.word(0), Purge: purge, Filter: a.filter(), Key: a.option("key", ""),
				Limit: a.number(a.option("limit", "0")), From: command.TaskID(a.number(a.option("from", "0"))),
			}
		}
	}
	verbs["cron"] = func(_ *script, a args) (command.Op, command.Message) {
		c := &command.Cron{Queue: a.word(0), Name: a.word(1), Schedule: a.option("schedule", ""), Remove: a.has("remove"), New: a.has("new")}
		c.Seen = a.number(a.option("seen", "0"))
		for _, tick := range a.list("ticks") {
			d := uint64(mustDuration(a.t, tick))
			c.Ticks, c.Tasks = append(c.Ticks, d), append(c.Tasks, command.TaskSpec{Payload: []byte(tick), Unique: a.option("unique", "")})
		}
		return command.OpCron, c
	}
	answers[command.OpSweep] = func(s *script, r command.Result) string {
		var b command.SweepAnswer
		require.NoError(s.t, command.Decode(r.Body, &b))
		return fmt.Sprintf("next %d", b.Next)
	}
	answers[command.OpCron] = func(s *script, r command.Result) string {
		var b command.CronAnswer
		require.NoError(s.t, command.Decode(r.Body, &b))
		return fmt.Sprintf("last %v now %v ids %d", time.Duration(b.Last), time.Duration(b.Now), b.IDs)
	}
	answers[command.OpSubmit] = func(s *script, r command.Result) string {
		var b command.SubmitAnswer
		require.NoError(s.t, command.Decode(r.Body, &b))
		if len(b.Duplicates) > 0 {
			return fmt.Sprintf("ids %d duplicates %d", b.IDs, b.Duplicates)
		}
		return fmt.Sprintf("ids %d", b.IDs)
	}
	answers[command.OpFinish] = func(s *script, r command.Result) string {
		var b command.FinishAnswer
		require.NoError(s.t, command.Decode(r.Body, &b))
		if len(b.Refused) == 0 {
			return ""
		}
		return fmt.Sprintf("refused %d", b.Refused)
	}
	answers[command.OpCancelTask] = func(s *script, r command.Result) string { return s.taskResult(r.Body) }
	told[command.EventAssigned] = func(s *script, e *command.Event) string { return s.assignment(e.Body) }
	told[command.EventTask] = func(s *script, e *command.Event) string { return s.taskResult(e.Body) }
	told[command.EventCancel] = func(_ *script, e *command.Event) string { return fmt.Sprint(e.N) }
	queries["task"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryTask, N: a.number(a.word(1))}, s.taskResult)
	}
	queries["stats"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryStats, Name: a.word(1)}, func(b []byte) string {
			var q command.QueueStats
			require.NoError(s.t, command.Decode(b, &q))
			return statsText(&q)
		})
	}
	queries["tasks"] = func(s *script, a args) {
		q := &command.Query{Kind: command.QueryTasks, Name: a.word(1), Filter: a.filter(), Seq: a.number(a.option("from", "0")), Limit: a.number(a.option("limit", "0"))}
		s.show(q, func(b []byte) string {
			var l command.TaskList
			require.NoError(s.t, command.Decode(b, &l))
			text := fmt.Sprintf("next %d", l.Next)
			for _, x := range l.Tasks {
				text += fmt.Sprintf("\n    %d %s %s attempts %d", x.ID, x.State, x.Payload, x.Attempts) + allowanceText(&x.Own)
			}
			return text
		})
	}
	queries["claims"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryClaims, Session: s.sessions[a.word(1)], Name: a.word(2)}, s.assignment)
	}
}

// statsText shows what is not always 0 only where it is not.
func statsText(m *command.QueueStats) string {
	s := fmt.Sprintf("{Ready:%d Scheduled:%d Running:%d Retry:%d Dead:%d Done:%d}", m.Ready, m.Scheduled, m.Running, m.Retry, m.Dead, m.Done)
	if m.Waiting > 0 {
		s += fmt.Sprintf(" waiting %d", m.Waiting)
	}
	if m.Paused {
		s += " paused"
	}
	return s
}

func allowanceText(m *command.Allowance) string {
	if *m == (command.Allowance{}) {
		return ""
	}
	return fmt.Sprintf(" of its own %d attempts, %v", m.Attempts, time.Duration(m.Timeout))
}

func (a args) list(name string) []string {
	if v := a.option(name, ""); v != "" {
		return strings.Split(v, ",")
	}
	return nil
}

func (a args) filter() command.TaskFilter {
	states, ok := command.TaskStates(a.list("states")...)
	require.True(a.t, ok)
	if a.has("kept") {
		states |= command.KeptKeys
	}
	if a.has("pastwindow") {
		states |= command.PastWindow
	}
	return command.TaskFilter{
		States: states, OrderKey: a.option("order", ""), Older: a.duration("older"), IDs: a.ids("ids"),
		Err: a.option("error", ""), Payload: a.option("payload", ""),
	}
}

func (a args) ids(name string) (all []command.TaskID) {
	for _, w := range a.list(name) {
		all = append(all, command.TaskID(a.number(w)))
	}
	return all
}

var ends = map[string]command.TaskEnd{"done": command.EndDone, "retry": command.EndRetry, "dead": command.EndDead, "discard": command.EndDiscard, "release": command.EndRelease, "checkpoint": command.EndCheckpoint, "lost": command.EndLost, "transfer": command.EndTransfer, "received": command.EndReceived, "bad": 9}

// show prints the answer to a query, its body through text.
func (s *script) show(q *command.Query, text func([]byte) string) {
	r := s.m.Query(q)
	if r.Code == command.OK {
		r.Body = []byte(text(r.Body))
	}
	s.printResult(command.Cmd{}, r)
}

func (s *script) taskResult(b []byte) string {
	var r command.TaskResult
	require.NoError(s.t, command.Decode(b, &r))
	text := fmt.Sprintf("%d %s attempts %d", r.ID, r.State, r.Attempts)
	for name, value := range map[string]string{"node": r.Node} {
		if value != "" {
			text += " " + name + " " + value
		}
	}
	if r.Err != "" {
		text += fmt.Sprintf(" err %q", r.Err)
	}
	if len(r.Value) > 0 {
		text += fmt.Sprintf(" value %q", r.Value)
	}
	return text
}

// assignment prints each task as id:claim, then what it carries.
func (s *script) assignment(b []byte) string {
	var all command.Assignment
	require.NoError(s.t, command.Decode(b, &all))
	text := fmt.Sprintf("want %d total %d", all.Want, all.Total)
	for _, x := range all.Tasks {
		text += fmt.Sprintf(", %d:%d %s attempt %d", x.ID, x.Claim, x.Payload, x.Attempt)
		if x.Lost > 0 {
			text += fmt.Sprintf(" lost %d", x.Lost)
		}
		if len(x.Checkpoint) > 0 {
			text += fmt.Sprintf(" checkpoint %s", x.Checkpoint)
		}
		if x.OrderKey != "" {
			text += " order " + x.OrderKey
		}
		if x.Cancelled {
			text += " cancelled"
		}
		if !x.Lendable && x.Lost == 0 && !x.Cancelled {
			text += " not to lend"
		}
		if x.Lendable && x.Lost > 0 {
			text += " cleared"
		}
		text += allowanceText(&x.Own)
		if x.Declared != (command.Allowance{}) {
			text += fmt.Sprintf(" of its queue %d attempts, %v", x.Declared.Attempts, time.Duration(x.Declared.Timeout))
		}
	}
	return text
}
