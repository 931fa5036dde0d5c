package machine

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var update = flag.Bool("update", false, "write the output of the scripts in testdata anew")

// TestScripts plays testdata/*.txt: a command a line, what came of it indented
// below. Lines that begin with # are for the reader. After every command the
// invariants hold, a snapshot restores to the same state, and a second machine fed
// the same entries agrees.
func TestScripts(t *testing.T) {
	testsize.Medium(t)
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			got := newScript(t).play(string(text))
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
				return
			}
			require.Equal(t, string(text), got)
		})
	}
}

// script is a run of one file.
type script struct {
	t        testing.TB
	m, twin  *Machine
	index    uint64
	term     uint64
	clock    time.Duration
	wallLead time.Duration // of the wall clock over the cluster clock
	sessions map[string]command.SessionID
	names    map[command.SessionID]string
	seqs     map[string]uint64
	boots    map[string]uint64      // of those that were resumed
	sent     map[string]command.Cmd // by "session/seq"
	log      [][]byte               // all entries
	saved    []byte                 // a backup
	out      strings.Builder
}

func newScript(t testing.TB) *script {
	return &script{
		t: t, m: New(), twin: New(), term: 1,
		sessions: map[string]command.SessionID{}, names: map[command.SessionID]string{}, seqs: map[string]uint64{}, boots: map[string]uint64{}, sent: map[string]command.Cmd{},
	}
}

func (s *script) play(text string) string {
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "  "):
			continue // the former output
		case strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#"):
			s.out.WriteString(line)
			continue
		}
		s.out.WriteString(line)
		s.run(strings.Fields(expandFiller(line)))
	}
	return s.out.String()
}

// printf writes one line of output.
func (s *script) printf(format string, args ...any) {
	s.out.WriteString(shortenFiller(fmt.Sprintf("  "+format+"\n", args...)))
}

// verbs are the commands that a session sends: `session verb arguments`.
var verbs = map[string]func(s *script, a args) (command.Op, command.Message){
	"acquire": func(s *script, a args) (command.Op, command.Message) {
		return command.OpAcquire, s.acquire(a.space(), a)
	},
	"stand": func(s *script, a args) (command.Op, command.Message) {
		return command.OpAcquire, s.acquire(command.SpaceElection, a)
	},
	"cancel": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpCancelWait, &command.CancelWait{Space: a.space(), Name: a.word(0), Target: a.number(a.word(1))}
	},
	"release": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpRelease, &command.Release{Space: a.space(), Name: a.word(0), Target: a.number(a.word(1)), Token: command.Token(a.number(a.word(2)))}
	},
	"announce": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpAnnounce, &command.Announce{Name: a.word(0), Target: a.number(a.word(1)), Token: command.Token(a.number(a.word(2))), Value: []byte(a.word(3))}
	},
	"downgrade": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpDowngrade, &command.Downgrade{Name: a.word(0), Target: a.number(a.word(1)), Token: command.Token(a.number(a.word(2)))}
	},
	"revoke": func(s *script, a args) (command.Op, command.Message) {
		return command.OpRevoke, &command.Revoke{
			Space: a.space(), Name: a.word(0), Token: command.Token(a.number(a.option("token", "0"))),
			Grace: a.duration("grace"), Unsafe: a.has("unsafe"), Reason: a.option("because", ""), Holds: s.namedHolds(a),
		}
	},
	"transfer": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpTransfer, &command.Transfer{Name: a.word(0), Node: a.word(1)}
	},
	"resize": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpResize, &command.Resize{Name: a.word(0), First: 1, Permits: a.number(a.word(1))}
	},
	"bounds": func(_ *script, a args) (command.Op, command.Message) {
		b := &command.Bounds{}
		for _, w := range a.words {
			name, n, _ := strings.Cut(w, "=")
			reflect.ValueOf(b).Elem().FieldByNameFunc(func(f string) bool { return strings.EqualFold(f, name) }).SetUint(a.number(n))
		}
		return command.OpBounds, b
	},
	"compact": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpCompact, &command.Compact{Rev: command.Rev(a.number(a.word(0)))}
	},
	"close": func(_ *script, a args) (command.Op, command.Message) {
		return command.OpCloseSession, &command.CloseSession{Lost: a.has("lost")}
	},
	"op": func(_ *script, a args) (command.Op, command.Message) {
		return command.Op(a.number(a.word(0))), &command.CloseSession{}
	},
}

// answers print the bodies of results, by op.
var answers = map[command.Op]func(s *script, r command.Result) string{
	command.OpAcquire: func(s *script, r command.Result) string {
		switch r.Code {
		case command.Locked:
			var info command.LockInfo
			require.NoError(s.t, command.Decode(r.Body, &info))
			return s.lock(&info)
		case command.Deadlock:
			var c command.Cycle
			require.NoError(s.t, command.Decode(r.Body, &c))
			var edges []string
			for _, e := range c.Edges {
				edges = append(edges, fmt.Sprintf("%s waits for %s held by %s", s.ref(e.Waiter.Hold), e.Lock, s.ref(e.Holder.Hold)))
			}
			return strings.Join(edges, ", ")
		case command.OK:
			return s.grants(r.Body)
		}
		return string(r.Body)
	},
}

func init() {
	answers[command.OpBounds] = func(s *script, r command.Result) string {
		var b command.Bounds
		require.NoError(s.t, command.Decode(r.Body, &b))
		var parts []string // only what is not as it was at first: there are many
		first := defaultBounds
		for i, v := range boundFields(&b) {
			if *v != 0 && *v != *boundFields(&first)[i] { // 0: not a bound of this cluster version
				parts = append(parts, fmt.Sprintf("%s=%d", reflect.TypeFor[command.Bounds]().Field(i).Name, *v))
			}
		}
		return strings.Join(parts, " ")
	}
}

// told prints the bodies of events, by kind.
var told = map[command.EventKind]func(s *script, e *command.Event) string{
	command.EventGranted: func(s *script, e *command.Event) string { return s.grants(e.Body) },
	command.EventRevoked: func(_ *script, e *command.Event) string {
		return strings.TrimSpace([]string{"asked ", "ending "}[e.N] + string(e.Body))
	},
	command.EventTurnedAway: func(_ *script, e *command.Event) string { return fmt.Sprintf("at most %d", e.N) },
	command.EventLeader: func(s *script, e *command.Event) string {
		var l command.LeaderInfo
		require.NoError(s.t, command.Decode(e.Body, &l))
		if l.Vacant {
			return fmt.Sprintf("vacant after epoch %d", l.Epoch)
		}
		return fmt.Sprintf("node %s epoch %d %s", l.Node, l.Epoch, l.Value)
	},
}

func (s *script) run(words []string) {
	a := args{s.t, words[1:]}
	switch verb := words[0]; verb {
	case "at":
		d, err := time.ParseDuration(a.word(0))
		require.NoError(s.t, err)
		s.clock = d
	case "wall":
		s.wallLead = mustDuration(s.t, a.word(0))
	case "term":
		s.term = a.number(a.word(0))
	case "version":
		s.apply(command.Cmd{Op: command.OpVersion, Body: command.Encode(&command.SetVersion{To: a.number(a.word(0))})})
	case "tick":
		s.apply(command.Cmd{Op: command.OpTick})
	case "expire":
		s.apply(command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: a.number(a.option("limit", "1000"))})})
	case "keepalive":
		var k command.KeepAlive
		for _, name := range a.words {
			k.Sessions, k.Boots = append(k.Sessions, s.sessions[name]), append(k.Boots, s.boots[name])
		}
		s.apply(command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&k)})
	case "again":
		who, seq, _ := strings.Cut(a.word(0), "/")
		c, ok := s.sent[who+"/"+seq]
		require.True(s.t, ok, "%s was not sent", a.word(0))
		s.apply(c)
	case "query":
		s.query(a)
	default:
		s.bySession(verb, a)
	}
}

// bySession runs `name open ...` and `name verb ... [seq=] [floor=] [done=] [once=] [headroom=]`.
func (s *script) bySession(name string, a args) {
	if a.word(0) == "open" {
		origin := uint64(0) // each node name has a directory of its own
		for _, c := range []byte(a.word(1)) {
			origin = origin<<8 | uint64(c)
		}
		r := s.apply(command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{
			Origin: a.number(a.option("origin", fmt.Sprint(origin))),
			Node:   a.word(1), TTL: uint64(mustDuration(s.t, a.word(2))),
			Boot: a.number(a.option("boot", "1")), Nonce: a.number(a.option("nonce", "0")), Seal: a.seal("secret", 1),
		})})
		if id := command.SessionID(r.N); r.Code == command.OK {
			s.sessions[name], s.names[id] = id, name
		}
		return
	}
	if act := acts[a.word(0)]; act != nil {
		act(s, name, a)
		return
	}
	verb, ok := verbs[a.word(0)]
	require.True(s.t, ok, "unknown command %q", a.words)
	headroom := command.Headroom(a.number(a.option("headroom", "0")))
	a.words = slices.DeleteFunc(a.words[1:], func(w string) bool { return strings.HasPrefix(w, "headroom=") })
	op, body := verb(s, a)
	c := command.Cmd{Session: s.sessions[name], Op: op, Body: command.Encode(body)}
	c.Seq = a.number(a.option("seq", strconv.FormatUint(s.seqs[name]+1, 10)))
	c.Floor = a.number(a.option("floor", "0"))
	c.Headroom = headroom
	if key := a.option("once", ""); key != "" {
		sum := sha256.Sum256(c.Body)
		c.Once = command.OnceKey{Key: key, Digest: sum[:16]}
	}
	if done := a.option("done", ""); done != "" {
		for _, d := range strings.Split(done, ",") {
			c.Done = append(c.Done, a.number(d))
		}
	}
	s.seqs[name] = max(s.seqs[name], c.Seq)
	s.sent[name+"/"+sequence(c.Seq)] = c
	s.apply(c)
}

// apply applies an entry of one command, or of more like it, and prints what came of the first.
func (s *script) apply(c command.Cmd, more ...command.Cmd) command.Result {
	s.index++
	cmds := [][]byte{command.Encode(&c)}
	for i := range more {
		cmds = append(cmds, command.Encode(&more[i]))
	}
	entry := command.AppendEntry(nil, command.Stamp{Clock: uint64(s.clock), Wall: int64(s.clock + s.wallLead)}, cmds)
	out, err := applyUnderView(s.t, s.m, s.index, s.term, entry)
	if err != nil { // it stops the replica, so the script goes on as if it had not come
		s.index--
		s.printf("stops: %v", err)
		return command.Result{}
	}
	s.log = append(s.log, entry)
	require.NoError(s.t, s.m.Check())
	require.NoError(s.t, s.m.tasks.CheckObserved())
	_, err = s.twin.Apply(s.index, s.term, entry)
	require.NoError(s.t, err)
	require.Equal(s.t, s.m.Hash(), s.twin.Hash(), "two machines with one log differ")
	copied := New()
	require.NoError(s.t, copied.Restore(s.m.Encode()))
	require.Equal(s.t, s.m.Digest(), copied.Digest(), "a snapshot changes the state")
	require.Equal(s.t, s.m.memory(), copied.memory(), "a snapshot changes the memory usage")
	s.twin = copied // so that it also plays on from every snapshot
	r := out.Answers[0].Result
	s.printResult(c, r)
	const most = 40 // of a crowd
	for i := range out.Events[:min(len(out.Events), most)] {
		s.printEvent(&out.Events[i])
	}
	if left := len(out.Events) - most; left > 0 {
		s.printf("and %d more events", left)
	}
	return r
}

func (s *script) printResult(c command.Cmd, r command.Result) {
	parts := []string{codeNames[r.Code]}
	if c.Session != 0 {
		parts[0] = s.ref(command.HoldRef{Session: c.Session, Seq: c.Seq}) + " " + parts[0]
	}
	if r.Token != 0 {
		parts = append(parts, fmt.Sprintf("token %d", r.Token))
	}
	if r.Rev != 0 {
		parts = append(parts, fmt.Sprintf("rev %d", r.Rev))
	}
	if r.N != 0 {
		parts = append(parts, fmt.Sprintf("n %d", r.N))
	}
	if show := answers[c.Op]; show != nil && len(r.Body) > 0 && r.Code != command.Invalid && r.Code != command.Full && r.Code != command.KeysFull {
		parts = append(parts, show(s, r))
	} else if c.Op == command.OpKeepAlive {
		parts = append(parts, s.states(r.Body))
	} else {
		parts = append(parts, string(r.Body))
	}
	s.printf("%s", strings.TrimSpace(strings.Join(parts, " ")))
}

func (s *script) printEvent(e *command.Event) {
	line := "* " + eventNames[e.Kind]
	if e.Session != 0 {
		line = "-> " + s.names[e.Session] + " " + eventNames[e.Kind]
	}
	if e.Name != "" {
		line += " " + e.Name
	}
	if e.Seq != 0 {
		line += " seq " + sequence(e.Seq)
	}
	if e.Token != 0 && e.Session != 0 {
		line += fmt.Sprintf(" token %d", e.Token)
	}
	if e.Rev != 0 {
		line += fmt.Sprintf(" rev %d", e.Rev)
	}
	if show := told[e.Kind]; show != nil {
		line += " " + show(s, e)
	}
	s.printf("%s", strings.TrimSpace(line))
}

var codeNames = map[command.Code]string{
	command.OK: "ok", command.Queued: "queued", command.Locked: "locked", command.Deadlock: "deadlock", command.NoSession: "no session", command.Stale: "stale",
	command.Conflict: "conflict", command.NotFound: "not found", command.StaleToken: "stale token", command.Full: "full", command.Invalid: "invalid",
	command.Compacted: "compacted", command.Unknown: "unknown", command.Cancelled: "cancelled", command.WindowFull: "window full",
	command.KeyTaken: "key taken", command.KeysFull: "keys full", command.TooMany: "too many", command.Mismatch: "mismatch", command.Refused: "refused", command.Limited: "limited", command.Busy: "busy",
}

var eventNames = map[command.EventKind]string{
	command.EventGranted: "granted", command.EventAssigned: "assigned", command.EventClosed: "closed", command.EventPut: "put", command.EventDelete: "delete",
	command.EventLeader: "leader", command.EventTask: "task", command.EventCancel: "cancel",
	command.EventRevoked: "revoked", command.EventTurnedAway: "turned away",
}

func (s *script) states(body []byte) string {
	var a command.KeepAliveAnswer
	require.NoError(s.t, command.Decode(body, &a))
	var parts []string
	for _, st := range a.States {
		parts = append(parts, s.state(&st))
	}
	return strings.Join(parts, " ")
}

// state prints the notes of a session only where there are some.
func (s *script) state(st *command.SessionState) string {
	text := fmt.Sprintf("{Open:%v Grants:%d Assigned:%d Cancels:%d}", st.Open, st.Grants, st.Assigned, st.Cancels)
	for _, n := range st.Notes {
		text += fmt.Sprintf(" %s %s", map[command.NoteKind]string{command.NoteEnding: "ending", command.NoteTooMany: "turned away", command.NoteGone: "gone"}[n.What], sequence(n.Seq))
	}
	if st.Ended != "" {
		text += " is ending: " + st.Ended
	}
	return text
}

// grants prints what a hold of several locks, or of permits, has of each.
func (s *script) grants(body []byte) string {
	var g command.Grants
	require.NoError(s.t, command.Decode(body, &g))
	var parts []string
	for _, one := range g.Each {
		parts = append(parts, fmt.Sprintf("%s#%d token %d", one.Name, one.Slot, one.Token))
	}
	return strings.Join(parts, ", ")
}

func (s *script) ref(h command.HoldRef) string { return s.names[h.Session] + "/" + sequence(h.Seq) }

func (s *script) lock(i *command.LockInfo) string {
	text := fmt.Sprintf("last %d", i.Last)
	for _, o := range i.Holders {
		text += fmt.Sprintf(", held by %s (%s) token %d", s.ref(o.Hold), strings.Trim(o.Node+" "+o.Label, " "), o.Token)
	}
	for _, o := range i.Waiters {
		text += ", then " + s.ref(o.Hold)
	}
	if i.Permits > 0 {
		text += fmt.Sprintf(", of %d permits", i.Permits)
	}
	return text
}

// args are the words after the verb; options are words like delay=5s.
type args struct {
	t     testing.TB
	words []string
}

func (a args) word(i int) string {
	require.Greater(a.t, len(a.words), i, "too few words: %q", a.words)
	return a.words[i]
}

func (a args) has(word string) bool {
	for _, w := range a.words {
		if w == word {
			return true
		}
	}
	return false
}

func (a args) option(name, without string) string {
	for _, w := range a.words {
		if v, ok := strings.CutPrefix(w, name+"="); ok {
			return v
		}
	}
	return without
}

func (a args) duration(name string) uint64 {
	return uint64(mustDuration(a.t, a.option(name, "0")))
}

func (a args) number(w string) uint64 {
	if boot, seq, ok := strings.Cut(w, "."); ok { // of a resumed session
		return command.Sequences(a.number(boot)) + a.number(seq)
	}
	n, err := strconv.ParseUint(w, 10, 64)
	require.NoError(a.t, err)
	return n
}

func (a args) space() command.Space {
	switch {
	case a.has("election"):
		return command.SpaceElection
	case a.has("semaphore"):
		return command.SpaceSemaphore
	case a.has("fence"):
		return command.SpaceFence
	}
	return command.SpaceLock
}

func mustDuration(t testing.TB, w string) time.Duration {
	d, err := time.ParseDuration(w)
	require.NoError(t, err)
	return d
}

func (s *script) acquire(space command.Space, a args) command.Message {
	c := &command.Acquire{
		Space: space, Name: a.word(0), Try: a.has("try"), Label: a.option("label", ""), Value: []byte(a.option("value", "")),
		LockDelay: a.duration("delay"), Score: a.number(a.option("score", "0")),
		Shared: a.has("read"), MaxHold: a.duration("max"),
		Permits: a.number(a.option("permits", "0")), Limit: a.number(a.option("of", "0")),
	}
	if more := a.option("and", ""); more != "" {
		c.More = strings.Split(more, ",")
	}
	if under := a.option("under", ""); under != "" {
		for _, u := range strings.Split(under, ",") {
			who, seq, _ := strings.Cut(u, "/")
			c.Lineage = append(c.Lineage, command.HoldRef{Session: s.sessions[who], Seq: a.number(seq)})
		}
	}
	return c
}

// query runs `query lock x`, `query wait s1/3 x`, `query session s1`, `query history election x after=3`.
func (s *script) query(a args) {
	q := command.Query{Space: a.space()}
	switch what := a.word(0); what {
	case "lock":
		q.Kind, q.Name = command.QueryLock, a.word(1)
	case "locks":
		q.Kind, q.Name, q.After, q.Limit = command.QueryLocks, a.option("prefix", ""), a.option("after", ""), a.number(a.option("limit", "0"))
	case "wait":
		who, seq, _ := strings.Cut(a.word(1), "/")
		q.Kind, q.Session, q.Seq, q.Name = command.QueryWait, s.sessions[who], a.number(seq), a.word(2)
	case "session":
		q.Kind, q.Session = command.QuerySession, s.sessions[a.word(1)]
	case "history":
		q.Kind, q.Topic, q.Name = command.QueryHistory, command.TopicElection, a.word(2)
		if a.word(1) == "keys" {
			q.Topic = command.TopicKeys
		}
		q.Rev, q.Limit = command.Rev(a.number(a.option("after", "0"))), a.number(a.option("limit", "0"))
	default:
		extra, ok := queries[what]
		require.True(s.t, ok, "unknown query %q", what)
		extra(s, a)
		return
	}
	r := s.m.Query(&q)
	body := ""
	switch {
	case r.Code != command.OK || len(r.Body) == 0:
	case q.Kind == command.QueryLock:
		var i command.LockInfo
		require.NoError(s.t, command.Decode(r.Body, &i))
		body = s.lock(&i)
	case q.Kind == command.QueryWait:
		body = s.grants(r.Body)
	case q.Kind == command.QueryLocks:
		var l command.LockList
		require.NoError(s.t, command.Decode(r.Body, &l))
		for i := range l.Locks {
			body += "\n    " + l.Locks[i].Name + ": " + s.lock(&l.Locks[i])
		}
		if l.More {
			body += "\n    and more"
		}
	case q.Kind == command.QuerySession:
		var st command.SessionState
		require.NoError(s.t, command.Decode(r.Body, &st))
		body = s.state(&st)
	}
	s.printResult(command.Cmd{}, command.Result{Code: r.Code, Token: r.Token, Rev: r.Rev, N: r.N, Body: []byte(body)})
	if q.Kind == command.QueryHistory && r.Code == command.OK {
		var l command.EventList
		require.NoError(s.t, command.Decode(r.Body, &l))
		for i := range l.Events {
			s.printEvent(&l.Events[i])
		}
	}
}

// acts are what begins something beside open, by the second word; queries are further
// queries, by their first word.
var acts = map[string]func(s *script, name string, a args){}
var queries = map[string]func(s *script, a args){}
