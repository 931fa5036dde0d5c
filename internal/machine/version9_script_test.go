package machine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
)

// These are the words of the scripts for cluster version 9.
func init() {
	verbs["derive"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpDeriveMemory, &command.DeriveMemory{Bytes: a.number(a.word(0))}
	}
	verbs["batch"], answers[command.OpTxnBatch] = scriptBatch, batchText
	verbs["configure"] = scriptDeclaration
	verbs["key"], answers[command.OpControlKey] = scriptControlKey, deletionText
	verbs["store"], answers[command.OpPutCron] = scriptPutCron, func(*script, command.Result) string { return "" }
	acts["ticks"], answers[command.OpTickCrons] = tickStoredCrons, refusalsText
	acts["rewinds"] = rewindStoredCrons
	verbs["control"], answers[command.OpControlCron] = scriptControlCron, answers[command.OpPutCron]

	queries["erasure"] = func(s *script, _ args) {
		e := s.m.Erasure()
		s.printf("limit %v, snapshots below %d, log up to %d", e.Limit, e.Snapshot, e.Log)
	}
	queries["kept"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryStats, Name: a.word(1)}, func(b []byte) string {
			var q command.QueueStats
			require.NoError(s.t, command.Decode(b, &q))
			return fmt.Sprintf("done %d, kept for %v", q.Done, time.Duration(q.KeptFor))
		})
	}
}

// scriptBatch reads transactions that are separated by "|". Each may have a once key, as named=KEY.
// The word "denied" stands for one that the leader has not authorized.
func scriptBatch(s *script, a args) (command.Op, command.Message) {
	c := &command.Batch{}
	for text := range strings.SplitSeq(strings.Join(a.words, " "), "|") {
		one := args{s.t, strings.Fields(text)}
		if one.has("denied") {
			c.Parts = append(c.Parts, command.Part{Denied: true, Body: []byte("denied")})
			continue
		}
		once := one.option("named", "")
		one.words = slices.DeleteFunc(one.words, func(w string) bool { return strings.HasPrefix(w, "named=") })

		part := command.Part{Body: command.Encode(s.txn(one))}
		if once != "" {
			part.Once = command.OnceKey{Key: once, Digest: part.Body}
		}
		c.Parts = append(c.Parts, part)
	}
	return command.OpTxnBatch, c
}

func batchText(s *script, r command.Result) string {
	var b command.BatchAnswer
	require.NoError(s.t, command.Decode(r.Body, &b))

	parts := make([]string, len(b.Results))
	for i, one := range b.Results {
		parts[i] = codeNames[one.Code]
		if one.Code == command.OK {
			parts[i] += fmt.Sprint(" rev ", one.Rev)
		}
	}
	return strings.Join(parts, " | ")
}

// perKeySettings reads keycap=N and keyevery=DURATION.
func (a args) perKeySettings() (s command.PerKeySettings, set command.Setting) {
	if s.MaxReady = a.number(a.option("keycap", "0")); s.MaxReady != 0 {
		set |= command.SetMaxReadyPerKey
	}
	if s.Every = a.duration("keyevery"); s.Every != 0 {
		s.Burst, s.Starts, s.Per = 1, 1, s.Every
		set |= command.SetKeyRate
	}
	return s, set
}

// scriptDeclaration reads a queue, attempts=N with timeout=DURATION, and the settings of each key.
func scriptDeclaration(_ *script, a args) (command.Op, command.Message) {
	c := &command.Declaration{Queue: a.word(0), Worker: true}
	c.PerKey, c.Set = a.perKeySettings()
	c.Attempt = command.Allowance{Attempts: uint32(a.number(a.option("attempts", "0"))), Timeout: a.duration("timeout")}
	if c.Attempt != (command.Allowance{}) {
		c.Set |= command.SetAttempt
	}
	return command.OpQueue, c
}

// scriptControlKey reads a queue, a fair key and an action, with for=DURATION or the settings of the key.
func scriptControlKey(_ *script, a args) (command.Op, command.Message) {
	actions := map[string]command.KeyAction{
		"override": command.KeyActionOverride, "pause": command.KeyActionPause,
		"resume": command.KeyActionResume, "delete": command.KeyActionDelete,
	}
	c := &command.ControlKey{Queue: a.word(0), Key: a.word(1), Action: actions[a.word(2)], For: a.duration("for")}
	c.Override.PerKeySettings, c.Override.Set = a.perKeySettings()
	return command.OpControlKey, c
}

func deletionText(s *script, r command.Result) string {
	var d command.KeyDeletion
	require.NoError(s.t, command.Decode(r.Body, &d))
	return fmt.Sprintf("%+v", d)
}

// scriptPutCron reads a queue, a name, an interval and a payload, with fair=KEY, and "all" to run every missed tick.
func scriptPutCron(_ *script, a args) (command.Op, command.Message) {
	c := &command.PutCron{Queue: a.word(0), Name: a.word(1), Schedule: "every " + a.word(2), Timing: 1}
	c.Task = command.TaskSpec{Payload: []byte(a.word(3)), FairKey: a.option("fair", "")}
	if a.has("all") {
		c.CatchUp = command.RunAll
	}
	return command.OpPutCron, c
}

// tickStoredCrons applies what a leader would propose now. With "twice", it applies a copy too.
func tickStoredCrons(s *script, _ string, a args) {
	wall := int64(s.clock + s.wallLead)
	batch := timing.Batch(s.m.DueCrons(wall, timing.BatchTasks), time.Unix(0, wall))
	cmd := command.Cmd{Op: command.OpTickCrons, Body: command.Encode(&batch)}

	s.apply(cmd)
	if a.has("twice") {
		s.apply(cmd)
	}
}

// rewindStoredCrons applies what a leader would propose after its wall clock was set back.
func rewindStoredCrons(s *script, _ string, _ args) {
	batch := timing.Rewind(s.m.CronsAhead(int64(s.clock+s.wallLead), timing.BatchTasks))
	s.apply(command.Cmd{Op: command.OpTickCrons, Body: command.Encode(&batch)})
}

// scriptControlCron reads a queue, the name of a schedule and an action.
func scriptControlCron(_ *script, a args) (command.Op, command.Message) {
	actions := map[string]command.CronAction{"pause": command.CronPause, "resume": command.CronResume, "run": command.CronRun}
	return command.OpControlCron, &command.ControlCron{Queue: a.word(0), Name: a.word(1), Action: actions[a.word(2)]}
}

func refusalsText(s *script, r command.Result) (text string) {
	var all command.TickRefusals
	require.NoError(s.t, command.Decode(r.Body, &all))
	for _, one := range all.Refusals {
		text += fmt.Sprintf("%s is %s ", one.Name, codeNames[one.Result.Code])
	}
	return text
}
