package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestOnlyAScanOfExpiredKeysWaitsForTheirCleanup(t *testing.T) {
	t.Parallel()
	for _, op := range []command.KeyOp{{TTL: second}, {TTL: second, RealTime: true}} {
		c := newBulk(t, command.Bounds{Slice: 1})
		c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
		for i := range 10 {
			op.Key = fmt.Sprint("cache/", i)
			c.put(op)
			c.put(command.KeyOp{Key: fmt.Sprint("config/", i), TTL: 60 * second})
		}
		rev := c.m.Rev()
		c.clock += second
		c.do(0, command.OpTick, &command.Suspend{})
		for prefix, want := range map[string]command.Code{"config/": command.OK, "c": command.Busy} {
			require.Equal(t, want, c.m.Query(&command.Query{Kind: command.QueryScan, Name: prefix, After: "config/5", Rev: rev}).Code)
		}
		var list command.KeyList
		ask(t, c.m, &command.Query{Kind: command.QueryRange}, &list)
		require.Len(t, list.Entries, 10)
	}
}
