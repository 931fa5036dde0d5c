package machine

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	// txn put k v, del k, append dir v; if k=rev; options of the operation before: ttl=1s session=s1 old; guard=s1/1:x:1
	verbs["txn"] = func(s *script, a args) (command.Op, command.Message) { return command.OpTxn, s.txn(a) }
	verbs["add"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpAdd, &command.Add{Name: a.word(0), Delta: a.signed(a.word(1))}
	}
	verbs["swap"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpSwapCounter, &command.SwapCounter{Name: a.word(0), Old: a.signed(a.word(1)), New: a.signed(a.word(2))}
	}
	verbs["ids"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpIDBlock, &command.IDBlock{Name: a.word(0), Size: a.number(a.word(1))}
	}
	answers[command.OpTxn] = func(s *script, r command.Result) string {
		if r.Code == command.Refused {
			var why command.Result
			require.NoError(s.t, command.Decode(r.Body, &why))
			return fmt.Sprint(codeNames[why.Code], " ", why.N)
		}
		var b command.TxnAnswer
		require.NoError(s.t, command.Decode(r.Body, &b))
		var parts []string
		for _, d := range b.Done {
			text := fmt.Sprintf("%s@%d", d.Key, d.Rev)
			if d.HadOld {
				text += " was " + keyText(&d.Old)
			}
			parts = append(parts, text)
		}
		for _, sub := range b.Submitted {
			parts = append(parts, fmt.Sprintf("tasks %d", sub.IDs))
		}
		return strings.Join(parts, ", ")
	}
	told[command.EventPut] = func(s *script, e *command.Event) string { return s.change(e) }
	told[command.EventDelete] = told[command.EventPut]
	queries["key"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryKey, Name: a.word(1)}, func(b []byte) string {
			var e command.KeyEntry
			require.NoError(s.t, command.Decode(b, &e))
			return keyText(&e)
		})
	}
	queries["ttl"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryTTL, Name: a.word(1)}, func([]byte) string { return "" })
	}
	for name, kind := range map[string]command.QueryKind{"scan": command.QueryScan, "children": command.QueryChildren} {
		queries[name] = func(s *script, a args) {
			q := &command.Query{Kind: kind, Name: a.option("prefix", ""), After: a.option("after", ""), Rev: command.Rev(a.number(a.option("rev", "0"))), Limit: a.number(a.option("limit", "0"))}
			s.show(q, func(b []byte) string {
				var l command.KeyList
				require.NoError(s.t, command.Decode(b, &l))
				var parts []string
				for i := range l.Entries {
					parts = append(parts, keyText(&l.Entries[i]))
				}
				for i := range l.Gone {
					parts = append(parts, "no "+l.Gone[i].Key)
				}
				if l.More {
					parts = append(parts, "more after "+l.After)
				}
				return strings.Join(parts, ", ")
			})
		}
	}
	queries["counter"] = func(s *script, a args) {
		s.show(&command.Query{Kind: command.QueryCounter, Name: a.word(1)}, func([]byte) string { return "" })
	}
}

func (s *script) txn(a args) *command.Txn {
	c := &command.Txn{}
	for i := 0; i < len(a.words); i++ {
		w := a.words[i]
		name, value, option := strings.Cut(w, "=")
		last := func() *command.KeyOp {
			require.NotEmpty(s.t, c.Ops, "%s belongs to no operation", w)
			return &c.Ops[len(c.Ops)-1]
		}
		switch {
		case w == "put":
			c.Ops = append(c.Ops, command.KeyOp{Kind: command.KeyPut, Key: a.word(i + 1), Value: []byte(a.word(i + 2))})
			i += 2
		case w == "append":
			c.Ops = append(c.Ops, command.KeyOp{Kind: command.KeyAppend, Key: a.word(i + 1), Value: []byte(a.word(i + 2))})
			i += 2
		case w == "touch":
			c.Ops = append(c.Ops, command.KeyOp{Kind: command.KeyTouch, Key: a.word(i + 1)})
			i++
		case w == "del":
			c.Ops = append(c.Ops, command.KeyOp{Kind: command.KeyDelete, Key: a.word(i + 1)})
			i++
		case w == "submit": // queue, payload, perhaps after=
			c.Submits = append(c.Submits, command.Submit{Queue: a.word(i + 1), Tasks: []command.TaskSpec{{Payload: []byte(a.word(i + 2)), After: a.ids("after")}}})
			i += 2
		case name == "after":
		case w == "if":
			key, rev, _ := strings.Cut(a.word(i+1), "=")
			c.Checks = append(c.Checks, command.Check{Key: key, Rev: command.Rev(a.number(rev))})
			i++
		case w == "keep":
			last().Kind = command.KeyUpdate
		case w == "gated":
			c.Submits[len(c.Submits)-1].Tasks[0].Gated = true
		case w == "old":
			last().WantOld = true
		case name == "ttl":
			last().TTL = uint64(mustDuration(s.t, value))
		case name == "session":
			last().Session = s.sessions[value]
		case name == "guard":
			hold, rest, _ := strings.Cut(value, ":")
			who, seq, _ := strings.Cut(hold, "/")
			lock, token, _ := strings.Cut(rest, ":")
			c.Guards = append(c.Guards, command.Guard{Space: command.SpaceLock, Name: lock, Hold: command.HoldRef{Session: s.sessions[who], Seq: a.number(seq)}, Token: command.Token(a.number(token))})
		default:
			require.True(s.t, option && (name == "seq" || name == "once"), "unknown word %q", w)
		}
	}
	return c
}

func (a args) signed(w string) int64 {
	var n int64
	_, err := fmt.Sscan(w, &n)
	require.NoError(a.t, err)
	return n
}

func keyText(e *command.KeyEntry) string {
	if e.Rev == 0 {
		return e.Key // a directory
	}
	text := fmt.Sprintf("%s=%s@%d", e.Key, e.Value, e.Rev)
	if e.Created != e.Rev {
		text += fmt.Sprintf(" since %d", e.Created)
	}
	if e.Session != 0 {
		text += fmt.Sprintf(" of session %d", e.Session)
	}
	return text
}

func (s *script) change(e *command.Event) string {
	var c command.Change
	require.NoError(s.t, command.Decode(e.Body, &c))
	require.Equal(s.t, e.Name, c.Entry.Key)
	require.Equal(s.t, e.Rev, c.Entry.Rev)
	text := string(c.Entry.Value)
	if c.HadPrev {
		text += " was " + keyText(&c.Prev)
	}
	if c.Expiry.Due != 0 {
		text += fmt.Sprint(" until ", time.Duration(c.Expiry.Due))
	}
	if c.Expired {
		text += " expired"
	}
	if e.Last {
		text += " last"
	}
	return strings.TrimSpace(text)
}
