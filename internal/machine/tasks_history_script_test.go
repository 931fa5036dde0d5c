package machine

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	verbs["keeppayloads"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpQueue, &command.Declaration{
			Queue: a.word(0), Set: command.SetKeepPayloads, Withdraw: a.has("off"),
		}
	}
	verbs["worker"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpQueue, &command.Declaration{Queue: a.word(0), Worker: true}
	}
	queries["search"] = func(s *script, a args) {
		q := &command.Query{Kind: command.QueryTasks, Name: a.word(1), After: a.option("key", ""), Filter: a.filter()}
		s.show(q, func(b []byte) string {
			var l command.TaskList
			require.NoError(s.t, command.Decode(b, &l))
			return fmt.Sprintf("examined %d", l.Examined) + historyText(l.Tasks)
		})
	}
	queries["ends"] = func(s *script, a args) {
		q := &command.Query{Kind: command.QueryEnds, Name: a.word(1), Filter: a.filter(), Rev: command.Rev(a.number(a.option("after", "0")))}
		s.show(q, func(b []byte) string {
			var l command.EndList
			require.NoError(s.t, command.Decode(b, &l))
			return fmt.Sprintf("now %d ever %d kept %d", l.Now, l.Ever, l.Kept) + historyText(l.Tasks)
		})
	}
	queries["runs"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryCronRuns, Name: a.word(1), After: a.word(2)}, func(b []byte) string {
			var l command.CronRuns
			require.NoError(s.t, command.Decode(b, &l))
			text := strconv.Itoa(len(l.Runs))
			for _, r := range l.Runs {
				text += fmt.Sprintf("\n    %v task %d %s skipped %d", time.Duration(r.Tick), r.Task, r.Outcome(), r.Skipped)
			}
			return text
		})
	}
}

func historyText(tasks []command.TaskInfo) (text string) {
	for i := range tasks {
		x := &tasks[i]
		text += fmt.Sprintf("\n    %d %s payload %q order %q unique %q end %d", x.ID, x.State, x.Payload, x.OrderKey, x.Details.UniqueKey, x.Details.End)
	}
	return text
}

// payload returns the bytes of a word, or those that it spells in hexadecimal after "0x".
func (a args) payload(word string) []byte {
	digits, ok := strings.CutPrefix(word, "0x")
	if !ok {
		return []byte(word)
	}

	b, err := hex.DecodeString(digits)
	require.NoError(a.t, err)
	return b
}
