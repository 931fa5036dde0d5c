package machine

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
)

func init() {
	acts["crowd"] = func(s *script, name string, a args) { // `s1 crowd x 3000` reads that many times
		var all []Cmd
		for range a.number(a.word(2)) {
			s.seqs[name]++
			all = append(all, Cmd{
				Session: s.sessions[name], Seq: s.seqs[name], Floor: s.seqs[name],
				Op: OpAcquire, Body: Encode(&Acquire{Space: SpaceLock, Name: a.word(1), Shared: true}),
			})
		}
		s.apply(all[0], all[1:]...)
	}
	queries["usage"] = func(s *script, a args) {
		s.show(&Query{Kind: QueryLock, Space: a.space(), Name: a.word(1)}, func(b []byte) string {
			var i LockInfo
			require.NoError(s.t, Decode(b, &i))
			u := i.Usage
			return fmt.Sprintf("%d holds for %v, %d lost, %d waits for %v, %v vacant",
				u.Holds, time.Duration(u.Held), u.Lost, u.Waits, time.Duration(u.Waited), time.Duration(u.Vacant))
		})
	}
}
