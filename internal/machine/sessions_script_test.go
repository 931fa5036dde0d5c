package machine

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	verbs["suspend"] = func(*script, args) (command.Op, command.Message) { return command.OpSuspend, &command.Suspend{} }
	verbs["end"] = func(s *script, a args) (command.Op, command.Message) {
		return command.OpEndSession, &command.EndSession{Session: s.sessions[a.word(0)], Reason: strings.Join(a.words[1:], " ")}
	}
	// `p2 resume p1 node secret=x`: p2 is the session of p1 from then on, as its next process knows it
	acts["resume"] = func(s *script, name string, a args) {
		id, boot := s.sessions[a.word(1)], s.boots[a.word(1)]+1
		r := s.apply(command.Cmd{Op: command.OpResume, Body: command.Encode(&command.Resume{
			Session: id, Proof: command.Proof([]byte(a.option("secret", "")), boot), Seal: a.seal("secret", boot+1), Node: a.word(2),
			Boot: a.number(a.option("boot", "1")), Nonce: a.number(a.option("nonce", fmt.Sprint(s.index))), Origin: a.number(a.option("origin", "0")),
			Process: a.number(a.option("process", "0")),
		})})
		if r.Code == command.OK {
			s.sessions[name], s.names[id], s.boots[name] = id, name, boot
			s.seqs[name] = max(s.seqs[name], command.Sequences(boot))
		}
	}
	answers[command.OpResume] = func(s *script, r command.Result) string {
		var i command.SessionInfo
		require.NoError(s.t, command.Decode(r.Body, &i))
		return s.session(&i)
	}
	told[command.EventEnding] = func(_ *script, e *command.Event) string { return string(e.Body) }
	eventNames[command.EventEnding] = "is ending:"
	queries["sessions"] = func(s *script, a args) {
		q := &command.Query{Kind: command.QuerySessions, Session: s.sessions[a.option("after", "")], Limit: a.number(a.option("limit", "0"))}
		s.show(q, func(b []byte) string {
			var l command.SessionList
			require.NoError(s.t, command.Decode(b, &l))
			var parts []string
			for i := range l.Sessions {
				parts = append(parts, s.session(&l.Sessions[i]))
			}
			if l.More {
				parts = append(parts, "more")
			}
			return strings.Join(parts, "; ")
		})
	}
}

// seal is that of the boot'th process, if the option names a secret.
func (a args) seal(option string, boot uint64) []byte {
	if secret := a.option(option, ""); secret != "" {
		return command.Seal(command.Proof([]byte(secret), boot))
	}
	return nil
}

func sequence(seq uint64) string {
	if boot := command.BootOf(seq); boot > 0 {
		return fmt.Sprintf("%d.%d", boot, seq-command.Sequences(boot))
	}
	return fmt.Sprint(seq)
}

func (s *script) session(i *command.SessionInfo) string {
	text := fmt.Sprintf("%s of %s, %v left of %v, %d held, %d waits, boot %d, since %v",
		s.names[i.ID], i.Node, time.Duration(i.Left), time.Duration(i.TTL), i.Holds, i.Waits, i.Boot, time.Duration(i.Since))
	if i.Suspended {
		text += ", suspended"
	}
	if i.Ended != "" {
		text += ", ending: " + i.Ended
	}
	return text
}
