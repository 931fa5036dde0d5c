package machine

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	acts["crowd"] = func(s *script, name string, a args) { // `s1 crowd x 3000` reads that many times
		var all []command.Cmd
		for range a.number(a.word(2)) {
			s.seqs[name]++
			all = append(all, command.Cmd{
				Session: s.sessions[name], Seq: s.seqs[name], Floor: s.seqs[name],
				Op: command.OpAcquire, Body: command.Encode(&command.Acquire{Space: command.SpaceLock, Name: a.word(1), Shared: true}),
			})
		}
		s.apply(all[0], all[1:]...)
	}
	queries["usage"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryLock, Space: a.space(), Name: a.word(1)}, func(b []byte) string {
			var i command.LockInfo
			require.NoError(s.t, command.Decode(b, &i))
			u := i.Usage
			return fmt.Sprintf("%d holds for %v, %d lost, %d waits for %v, %v vacant",
				u.Holds, time.Duration(u.Held), u.Lost, u.Waits, time.Duration(u.Waited), time.Duration(u.Vacant))
		})
	}
}
