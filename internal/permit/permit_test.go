package permit

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	m "github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

var roleNames = map[Role]string{
	Sender: "sender", Renewed: "renewed", Guard: "guard", Lineage: "lineage", Ephemeral: "ephemeral",
	Queried: "queried", Ended: "ended", Resumed: "resumed", Recipient: "recipient",
}

func show(accesses []Access) (parts []string) {
	for _, a := range accesses {
		s := strings.TrimSpace(fmt.Sprint(a.Action, " ", a.Kind, " ", a.Name))
		if a.Prefix {
			s += "*"
		}
		parts = append(parts, s)
	}
	return parts
}

func describe(r Request, err error) string {
	if err != nil {
		return "refused"
	}
	parts := show(r.Accesses)
	for _, s := range r.Sessions {
		parts = append(parts, fmt.Sprint(roleNames[s.Role], " ", s.ID))
	}
	if r.Tasks != nil {
		parts = append(parts, fmt.Sprint("tasks ", r.Tasks))
	}
	if r.Opens {
		parts = append(parts, fmt.Sprint("opens ", r.Node, " ", r.Origin))
	}
	if r.Releases {
		parts = append(parts, "releases")
	}
	return strings.Join(parts, ", ")
}

var guard = m.Guard{Space: m.SpaceElection, Name: "g", Hold: m.HoldRef{Session: 4}}

var commands = []struct {
	op   m.Op
	body m.Message
	want string
}{
	{m.OpTick, &m.Suspend{}, "refused"},
	{m.OpExpire, &m.Expire{}, "refused"},
	{m.OpVersion, &m.SetVersion{To: 2}, "refused"},
	{m.OpOpenSession, &m.OpenSession{Node: "n", Origin: 7}, "opens n 7"},
	{m.OpResume, &m.Resume{Session: 3, Node: "n", Origin: 7}, "resumed 3, opens n 7"},
	{m.OpKeepAlive, &m.KeepAlive{Sessions: []m.SessionID{3, 4}}, "renewed 3, renewed 4"},
	{m.OpCloseSession, &m.CloseSession{}, ""},
	{m.OpSuspend, &m.Suspend{}, ""},
	{m.OpLend, &m.Lend{For: 1}, ""},
	{m.OpEndSession, &m.EndSession{Session: 3}, "admin cluster, ended 3"},
	{m.OpAcquire, &m.Acquire{Space: m.SpaceLock, Name: "a", More: []string{"b"}, Lineage: []m.HoldRef{{Session: 3}}}, "write lock a, write lock b, lineage 3"},
	{m.OpAcquire, &m.Acquire{Space: m.SpaceFence, Name: "a"}, "write fence a"},
	{m.OpAcquire, &m.Acquire{Space: 99, Name: "a"}, "refused"},
	{m.OpCancelWait, &m.CancelWait{Space: m.SpaceSemaphore, Name: "a"}, "write semaphore a, releases"},
	{m.OpRelease, &m.Release{Space: m.SpaceElection, Name: "a"}, "write election a, releases"},
	{m.OpAnnounce, &m.Announce{Name: "a"}, "write election a"},
	{m.OpDowngrade, &m.Downgrade{Name: "a"}, "write lock a"},
	{m.OpRevoke, &m.Revoke{Space: m.SpaceLock, Name: "a"}, "manage lock a"},
	{m.OpTransfer, &m.Transfer{Name: "a"}, "manage election a"},
	{m.OpResize, &m.Resize{Name: "a"}, "manage semaphore a"},
	{m.OpAdmit, &m.Admit{Name: "a"}, "write fence a"},
	{m.OpTxn, &m.Txn{
		Guards:  []m.Guard{guard},
		Checks:  []m.Check{{Key: "c"}},
		Ops:     []m.KeyOp{{Kind: m.KeyPut, Key: "p", Session: 3}, {Kind: m.KeyDelete, Key: "d", WantOld: true}, {Kind: m.KeyAppend, Key: "s/"}},
		Submits: []m.Submit{{Queue: "q", Tasks: []m.TaskSpec{{After: []m.TaskID{9}}}}},
	}, "write key p, write key d, read key d, write key s/*, read key c, read election g, write queue q, ephemeral 3, guard 4, tasks [9]"},
	{m.OpTxn, &m.Txn{Ops: []m.KeyOp{{Kind: 99, Key: "p"}}}, "refused"},
	{m.OpReserve, &m.Reserve{Guard: guard, Key: "k"}, "write key k, read election g, guard 4"},
	{m.OpDelete, &m.Delete{Kind: m.RecordCounter, Name: "a"}, "write counter a"},
	{m.OpDelete, &m.Delete{Kind: m.RecordDirectory, Name: "a/"}, "write key a/*"},
	{m.OpDelete, &m.Delete{Kind: m.RecordLimiter, Name: "a"}, "manage limiter a"},
	{m.OpDelete, &m.Delete{Kind: m.RecordFence, Name: "a"}, "manage fence a"},
	{m.OpDelete, &m.Delete{Kind: 99, Name: "a"}, "refused"},
	{m.OpAdd, &m.Add{Name: "a"}, "write counter a"},
	{m.OpSwapCounter, &m.SwapCounter{Name: "a"}, "write counter a"},
	{m.OpIDBlock, &m.IDBlock{Name: "a"}, "write counter a"},
	{m.OpTake, &m.Take{Name: "a", Key: "k"}, "write limiter a"},
	{m.OpTake, &m.Take{Name: "a", Policy: m.LimitUseStored}, "write limiter a"},
	{m.OpSetLimit, &m.SetLimit{Name: "a"}, "manage limiter a"},
	{m.OpCompact, &m.Compact{}, "admin cluster"},
	{m.OpBounds, &m.Bounds{}, "admin cluster"},
	{m.OpRestore, &m.Restore{}, "admin cluster"},
	{m.OpQueue, &m.Declaration{QueueSettings: m.QueueSettings{Queue: "q"}}, "write queue q"},
	{m.OpQueue, &m.Declaration{QueueSettings: m.QueueSettings{Queue: "q"}, Worker: true}, "work queue q"},
	{m.OpQueue, &m.Declaration{QueueSettings: m.QueueSettings{Queue: "q", Retention: 1}, Set: m.SetMaxReady}, "write queue q"},
	{m.OpSubmit, &m.Submit{Queue: "q"}, "write queue q"},
	{m.OpCron, &m.Cron{Queue: "q", Tasks: []m.TaskSpec{{After: []m.TaskID{9}}}}, "write queue q, tasks [9]"},
	{m.OpWant, &m.Want{Queue: "q"}, "work queue q"},
	{m.OpFinish, &m.Finish{Queue: "q", Ends: []m.End{{}, {To: 3}}}, "work queue q, recipient 3, releases"},
	{m.OpCancelTask, &m.CancelTask{Queue: "q"}, "write queue q"},
	{m.OpCancelTask, &m.CancelTask{}, "write queue*"},
	{m.OpRunNow, &m.RunNow{Queue: "q"}, "write queue q"},
	{m.OpPause, &m.Pause{Queue: "q"}, "manage queue q"},
	{m.OpSweep, &m.Sweep{Queue: "q"}, "manage queue q"},
	{m.OpDeleteQueue, &m.DeleteQueue{Queue: "q"}, "manage queue q"},
}

func encode(op m.Op, body m.Message) []byte { return (&m.Cmd{Op: op, Body: m.Encode(body)}).Encode() }

func TestEveryCommandHasAVerdict(t *testing.T) {
	covered := map[m.Op]bool{}
	for _, c := range commands {
		covered[c.op] = true
		assert.Equal(t, c.want, describe(Command(encode(c.op, c.body), version.Second)), "%T", c.body)
	}
	for i := range 256 {
		op := m.Op(i)
		assert.Equal(t, op.Known(), covered[op], "describe Op %d in command.go, and add a row to commands", op)
		if !op.Known() {
			assert.Equal(t, "refused", describe(Command(encode(op, &m.Suspend{}), version.Second)))
		}
	}
}

func TestTheEnvelopeNamesTheSenderAndTheOnceKey(t *testing.T) {
	c := m.Cmd{Session: 5, Op: m.OpAdd, Body: m.Encode(&m.Add{Name: "a"}), Once: m.OnceKey{Key: "o"}}
	assert.Equal(t, "write counter a, write once_key o, sender 5", describe(Command(c.Encode(), version.Second)))
	c.Body = []byte{200}
	assert.Equal(t, "refused", describe(Command(c.Encode(), version.Second)))
	assert.Equal(t, "refused", describe(Command([]byte{200}, version.Second)))
}

func TestVersion1CancelsATaskOfAnyQueue(t *testing.T) {
	assert.Equal(t, "write queue*", describe(Command(encode(m.OpCancelTask, &m.CancelTask{Queue: "q"}), version.First)))
}

// constants returns the values of the state machine's constants of one type.
func constants(t *testing.T, typ string) (values []uint8) {
	files, err := filepath.Glob("../command/*.go")
	require.NoError(t, err)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(f, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && fmt.Sprint(spec.Type) == typ && len(spec.Values) == 1 {
				v, err := strconv.ParseUint(spec.Values[0].(*ast.BasicLit).Value, 10, 8)
				require.NoError(t, err)
				values = append(values, uint8(v))
			}
			return true
		})
	}
	require.NotEmpty(t, values, typ)
	return values
}

func TestEveryQueryHasAVerdict(t *testing.T) {
	want := map[m.QueryKind]string{
		m.QueryLock: "read lock a", m.QueryLocks: "read lock a*", m.QueryWait: "read lock a, queried 3, releases",
		m.QuerySession: "queried 3", m.QuerySessions: "monitor cluster", m.QuerySummary: "monitor cluster",
		m.QueryKey: "read key a", m.QueryScan: "read key a*", m.QueryChildren: "read key a*", m.QueryHistory: "read key a*",
		m.QueryCounter: "read counter a", m.QueryTask: "read queue a", m.QueryStats: "read queue a", m.QueryTasks: "read queue a",
		m.QuerySchedule: "read queue a", m.QueryClaims: "work queue a, queried 3", m.QueryQueues: "read queue a*", m.QueryVersion: "",
	}
	for _, kind := range constants(t, "QueryKind") {
		assert.Contains(t, want, m.QueryKind(kind), "describe the query in query.go, and add it here")
	}
	for i := range 256 {
		q := m.Query{Kind: m.QueryKind(i), Space: m.SpaceLock, Topic: m.TopicKeys, Name: "a", Session: 3}
		verdict, known := want[q.Kind]
		if !known {
			verdict = "refused"
		}
		assert.Equal(t, verdict, describe(EncodedQuery(m.Encode(&q))), "query %d", i)
	}
	assert.Equal(t, "read queue*", describe(Query(&m.Query{Kind: m.QueryTask})))
	assert.Empty(t, describe(Query(&m.Query{Kind: m.QueryKey})))
}

func TestEveryTopicSpaceAndKindHasAVerdict(t *testing.T) {
	topics := map[m.Topic]string{m.TopicKeys: "read key a*", m.TopicElection: "read election a", m.TopicTasks: "read queue a"}
	for _, v := range constants(t, "Topic") {
		assert.Equal(t, topics[m.Topic(v)], describe(Watch(m.Topic(v), "a")))
	}
	assert.Equal(t, "refused", describe(Watch(99, "a")))
	known := func(op m.Op, body m.Message) {
		_, err := Command(encode(op, body), version.Second)
		assert.NoError(t, err, "%+v", body)
	}
	for _, v := range constants(t, "Space") {
		known(m.OpAcquire, &m.Acquire{Space: m.Space(v)})
	}
	for _, v := range constants(t, "KeyOpKind") {
		known(m.OpTxn, &m.Txn{Ops: []m.KeyOp{{Kind: m.KeyOpKind(v)}}})
	}
	for _, v := range constants(t, "RecordKind") {
		known(m.OpDelete, &m.Delete{Kind: m.RecordKind(v)})
	}
}

func TestReservedNamesBecomeTheUsersNames(t *testing.T) {
	for a, want := range map[Access]string{
		{Write, Key, "app/x", false}:                               "write key app/x",
		{Write, Key, "clatter.barrier/latch/app%2Fx/count", false}: "write barrier app/x",
		{Write, Key, "clatter.barrier/latch/%zz/count", false}:     "write key clatter.barrier/latch/%zz/count",
		{Write, Lock, "clatter.once/app/x", false}:                 "write once app/x",
		{Write, Counter, "clatter.once/app/x", false}:              "write counter clatter.once/app/x",
		{Read, Key, "clatter.saga/app%2Fx/open/", true}:            "read saga app/x",
		{Read, Key, "clatter.saga/app%2", true}:                    "read saga app*",
		{Work, Queue, "clatter.saga/app/x", false}:                 "work saga app/x",
		{Read, Key, "clatter.service/", true}:                      "read service*",
		{Read, Key, "clatter.service/web/", true}:                  "read service web",
		{Write, Election, "clatter.twophase/app/x", false}:         "write coordinator app/x",
		{Read, Key, "clatter.s", true}:                             "read saga*, read service*, read key clatter.s*",
		{Read, Key, "clatter.s", false}:                            "read key clatter.s",
		{Write, Key, "clatter.service/clatter-gateway/n/a", false}: "admin cluster",
		{Read, Key, "clatter.service/clatter-gateway/", true}:      "read service clatter-gateway",
		{Write, Election, "clatter.mirror/nyc/", false}:            "write key nyc/*",
		{Read, Key, "clatter.mirror/", true}:                       "read key clatter.mirror/*",
		{Read, Queue, "c", true}:                                   "read saga*, read queue c*",
	} {
		assert.Equal(t, want, strings.Join(show(a.AppendLogical(nil)), ", "))
	}
}

func covers(wide, a Access) bool {
	return wide.Kind == a.Kind && (wide == a || wide.Prefix && strings.HasPrefix(a.Name, wide.Name))
}

// A scan must ask for at least what reading each of its keys would ask for.
func FuzzAPrefixCoversItsKeys(f *testing.F) {
	for _, r := range reserved {
		for _, cut := range []int{1, len(r.prefix), len(r.prefix) + 3, len(r.prefix) + 6} {
			key := r.prefix + "a%2Fb/c"
			f.Add(key[:cut], key[cut:])
		}
	}
	f.Fuzz(func(t *testing.T, prefix, rest string) {
		key := Access{Read, Key, prefix + rest, false}.AppendLogical(nil)[0]
		if key.Kind == Key { // not a key of any primitive
			return
		}
		for _, wide := range (Access{Read, Key, prefix, true}).AppendLogical(nil) {
			if covers(wide, key) {
				return
			}
		}
		t.Fatalf("a scan of %q does not ask for %v", prefix, key)
	})
}

// The state machine is the oracle: every change that it reports must have been described.
func FuzzACommandChangesOnlyWhatItNames(f *testing.F) {
	for _, c := range commands {
		f.Add(uint8(c.op), m.Encode(c.body))
	}
	f.Add(uint8(m.OpTxn), m.Encode(&m.Txn{Ops: []m.KeyOp{{Kind: m.KeyPut, Key: "p"}, {Kind: m.KeyAppend, Key: "s/"}}}))
	f.Add(uint8(m.OpAcquire), m.Encode(&m.Acquire{Space: m.SpaceElection, Name: "e"}))
	f.Fuzz(func(t *testing.T, op uint8, body []byte) {
		_, _ = EncodedQuery(body)
		_, _ = Command(body, version.First)
		state := m.New()
		apply := func(index uint64, cmd []byte) m.Outcome {
			out, err := state.Apply(index, 1, m.AppendEntry(nil, m.Stamp{Clock: index}, [][]byte{cmd}))
			require.NoError(t, err)
			return out
		}
		id := apply(1, encode(m.OpOpenSession, &m.OpenSession{TTL: 1e9, Node: "n"})).Answers[0].Result.N
		raw := (&m.Cmd{Session: m.SessionID(id), Seq: 1, Op: m.Op(op), Body: body}).Encode()
		r, err := Command(raw, version.First)
		if err != nil {
			return
		}
		kinds := map[m.Topic]Kind{m.TopicKeys: Key, m.TopicElection: Election, m.TopicTasks: Queue}
		for _, e := range apply(2, raw).Events {
			described := e.Topic() == 0
			for _, a := range r.Accesses {
				described = described || a.Action != Read && covers(a, Access{a.Action, kinds[e.Topic()], e.Name, false})
			}
			require.True(t, described, "%+v is not in %v", e, r.Accesses)
		}
	})
}
