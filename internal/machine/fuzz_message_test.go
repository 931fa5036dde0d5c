package machine

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/hostile"
)

// travelling are all messages that other rooms send, receive or keep.
var travelling = []Message{
	&OpenSession{}, &KeepAlive{}, &KeepAliveAnswer{}, &SessionState{}, &CloseSession{}, &Expire{}, &HoldRef{},
	&EndSession{}, &Suspend{}, &Resume{}, &SessionInfo{}, &SessionList{},
	&Acquire{}, &CancelWait{}, &Release{}, &Announce{}, &Guard{}, &Txn{}, &Check{}, &KeyOp{}, &TxnAnswer{}, &KeyDone{},
	&KeyEntry{}, &Change{}, &Compact{}, &Admit{}, &Add{}, &SwapCounter{}, &IDBlock{}, &QueueSettings{}, &Submit{}, &TaskSpec{},
	&SubmitAnswer{}, &Want{}, &Assignment{}, &Assigned{}, &Finish{}, &End{}, &FinishAnswer{}, &CancelTask{}, &TaskResult{},
	&Query{}, &Owner{}, &LockInfo{}, &LeaderInfo{}, &Edge{}, &Cycle{}, &KeyList{}, &EventList{}, &QueueStats{},
	&Note{}, &Grants{}, &Grant{}, &Downgrade{}, &Revoke{}, &Transfer{}, &Resize{}, &LockList{}, &Usage{},
	&DeleteQueue{}, &QueueUse{}, &Pause{}, &Sweep{}, &SweepAnswer{}, &Cron{}, &CronAnswer{}, &CronState{}, &TaskFilter{}, &TaskList{}, &QueueList{}, &QueueEntry{}, &TaskInfo{}, &WorkerLoad{},
	&Seat{}, &SeatRecord{}, &Bounds{}, &Restore{}, &OnceKey{}, &Cmd{}, &Stamp{}, &Result{}, &Event{},
	&Summary{}, &NameSummary{}, &QueueSummary{}, &Limit{}, &Take{}, &Taken{}, &SetLimit{}, &Allowance{}, &Lend{}, &SetVersion{},
	&Reserve{}, &Delete{}, &BoundUsage{}, &CronRecord{}, &WallClock{},
	&CronDefinition{}, &CronRunner{}, &CronRequest{}, &TaskWait{}, &TaskDetails{}, &TaskFailure{}, &TaskProgress{}, &RunNow{}, &Declaration{}, &SettingsChange{},
}

func TestEveryMessageIsFuzzed(t *testing.T) {
	fuzzed := map[string]bool{}
	for _, m := range travelling {
		fuzzed[reflect.TypeOf(m).Elem().Name()] = true
	}
	pkgs, err := parser.ParseDir(token.NewFileSet(), ".", func(f fs.FileInfo) bool { return !strings.HasSuffix(f.Name(), "_test.go") }, 0)
	require.NoError(t, err)
	for _, file := range pkgs["machine"].Files {
		for _, d := range file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Recv == nil || fn.Name.Name != "fields" {
				continue
			}
			name := strings.TrimPrefix(types(fn.Recv.List[0].Type), "*")
			if ast.IsExported(name) && name != "Machine" { // FuzzRestore has the state
				require.True(t, fuzzed[name], "%s is not in the list of messages that FuzzMessage tries", name)
			}
		}
	}
}

func types(e ast.Expr) string {
	if star, ok := e.(*ast.StarExpr); ok {
		return "*" + types(star.X)
	}
	return e.(*ast.Ident).Name
}

// filled returns a message of the type with something in every field, lists included.
func filled(m Message) Message {
	v := reflect.New(reflect.TypeOf(m).Elem())
	fill(v.Elem(), 3)
	return v.Interface().(Message)
}

func fill(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i), depth-1)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		if depth == 0 {
			v.SetLen(0)
		}
		for i := range v.Len() {
			fill(v.Index(i), depth-1)
		}
	case reflect.String:
		v.SetString("name")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(100 + depth))
	case reflect.Int64:
		v.SetInt(-300)
	}
}

// FuzzMessage: what decodes has one encoding from then on, which gives the same message
// again; nothing costs memory out of proportion. The first byte chooses the message.
func FuzzMessage(f *testing.F) {
	for i, m := range travelling {
		f.Add(append([]byte{byte(i)}, Encode(filled(m))...))
		f.Add(append([]byte{byte(i)}, Encode(m)...))
	}
	f.Add([]byte("\x12\xff\xff\xff\xff\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		kind := reflect.TypeOf(travelling[int(b[0])%len(travelling)]).Elem()
		m := reflect.New(kind).Interface().(Message)
		var err error
		hostile.Bounded(t, len(b), func() {
			m = reflect.New(kind).Interface().(Message)
			err = Decode(b[1:], m)
		})
		if err != nil {
			return
		}
		again := reflect.New(kind).Interface().(Message)
		enc := Encode(m)
		require.NoError(t, Decode(enc, again))
		require.Equal(t, m, again)
		require.Equal(t, enc, Encode(again))
		if kind == reflect.TypeFor[Query]() {
			New().Query(m.(*Query))
		}
	})
}

// FuzzEntry: an entry that decodes is made of a stamp and commands that make the same
// entry again, and costs memory in proportion.
func FuzzEntry(f *testing.F) {
	f.Add(AppendEntry(nil, Stamp{Proposer: 1, Number: 2, Clock: 3, Wall: -4}, [][]byte{[]byte("a"), {}, []byte("ccc")}))
	f.Add([]byte{1, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var s Stamp
		var cmds [][]byte
		var err error
		hostile.Bounded(t, len(b), func() { s, cmds, err = DecodeEntry(b) })
		if err != nil {
			return
		}
		s2, cmds2, err := DecodeEntry(AppendEntry(nil, s, cmds))
		require.NoError(t, err)
		require.Equal(t, s, s2)
		require.Equal(t, len(cmds), len(cmds2))
		for i := range cmds {
			require.Equal(t, string(cmds[i]), string(cmds2[i]))
		}
	})
}
