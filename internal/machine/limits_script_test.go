package machine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	// take name key n of=tokens/span/burst, with lease=5s unused=1 want=4 policy=follow
	verbs["take"] = func(s *script, a args) (command.Op, command.Message) {
		return command.OpTake, &command.Take{
			Name: a.word(0), Key: a.word(1), N: a.number(a.word(2)), Limit: a.limit(a.option("of", "10/1s/10")),
			Lease: a.duration("lease"), Unused: a.number(a.option("unused", "0")), Want: a.number(a.option("want", "0")),
			Policy: map[string]command.LimitPolicy{"follow": command.LimitFollow}[a.option("policy", "")],
		}
	}
	verbs["limit"] = func(s *script, a args) (command.Op, command.Message) {
		return command.OpSetLimit, &command.SetLimit{Name: a.word(0), Limit: a.limit(a.word(1)), First: a.limit(a.option("first", "10/1s/10"))}
	}
	answers[command.OpTake] = func(s *script, r command.Result) string {
		if r.Code == command.Mismatch {
			var l command.Limit
			require.NoError(s.t, command.Decode(r.Body, &l))
			return fmt.Sprintf("it is %d/%v/%d", l.Tokens, time.Duration(l.Span), l.Burst)
		}
		var b command.Taken
		require.NoError(s.t, command.Decode(r.Body, &b))
		text := fmt.Sprintf("leased %d left %d", b.Leased, b.Left)
		if b.Replaced != (command.Limit{}) {
			text += fmt.Sprintf(" in place of %d/%v/%d", b.Replaced.Tokens, time.Duration(b.Replaced.Span), b.Replaced.Burst)
		}
		return text
	}
	queries["buckets"] = func(s *script, _ args) {
		var all command.LimiterList
		require.NoError(s.t, command.Decode(s.m.Query(&command.Query{Kind: command.QueryLimiters}).Body, &all))
		for _, l := range all.Limiters {
			var page command.BucketList
			require.NoError(s.t, command.Decode(s.m.Query(&command.Query{Kind: command.QueryBuckets, Name: l.Name}).Body, &page))
			for _, b := range page.Buckets {
				s.printf("%s %s free %d leased %d", l.Name, b.Key, b.Free, b.Leased)
			}
		}
	}
}

func (a args) limit(w string) command.Limit {
	parts := strings.Split(w, "/")
	require.Len(a.t, parts, 3)
	return command.Limit{Tokens: a.number(parts[0]), Span: uint64(mustDuration(a.t, parts[1])), Burst: a.number(parts[2])}
}

// A backup of last night must not give a customer what it has taken since.
func TestARestoreKeepsWhatWasTakenAndAddsLimits(t *testing.T) {
	ten, one := command.Limit{Tokens: 10, Span: second, Burst: 10}, command.Limit{Tokens: 1, Span: second, Burst: 1}
	before := newRig(t, 1)
	before.as(0, 1, command.OpTake, &command.Take{Name: "both", Limit: ten, Key: "k", N: 1})
	before.as(0, 2, command.OpSetLimit, &command.SetLimit{Name: "old", First: ten, Limit: one})
	backup, err := Backup(before.m.Encode())
	require.NoError(t, err)

	b := newRig(t, 1)
	r, _ := b.as(0, 100, command.OpTake, &command.Take{Name: "both", Limit: ten, Key: "k", N: 10})
	require.Equal(t, command.OK, r.Code)
	require.Equal(t, command.OK, b.bring(backup).Code)
	r, _ = b.as(0, 101, command.OpTake, &command.Take{Name: "both", Limit: ten, Key: "k", N: 1})
	require.Equal(t, command.Limited, r.Code)
	r, _ = b.as(0, 102, command.OpTake, &command.Take{Name: "old", Limit: ten, Key: "k", N: 2})
	require.Equal(t, command.Result{Code: command.TooMany, N: 1}, r)
}
