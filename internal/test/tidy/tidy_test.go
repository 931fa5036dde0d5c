package tidy

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// floors says on what each room may stand. Whatever is missing here is forbidden:
// a new arrow between rooms is a decision, made by editing this table. A package under
// internal/ needs no entry: see helper. Imports match exactly, so a row that allows a package
// does not allow the packages below it. A package without a row uses its parent directory's.
var floors = map[string][]string{
	"internal/machine":                      {"internal/machine/internal/table", "internal/machine/internal/tasktable", "internal/machine/internal/limittable", "internal/machine/internal/keytable", "internal/machine/internal/changeindex", "internal/machine/internal/turntable"},
	"internal/machine/internal/turntable":   {},
	"internal/machine/internal/changeindex": {"internal/machine/internal/table"},
	"internal/machine/internal/keytable":    {},
	"internal/machine/internal/limittable":  {"internal/machine/internal/table"},
	"internal/machine/internal/tasktable":   {"internal/machine/internal/table"},
	"internal/machine/internal/table":       {},

	"consensus/internal/core/founding": {},
	"workqueue/internal/deque":         {},
	"consensus/internal/core/voters":   {},
	"internal/vfs":                     {},
	"internal/suspend":                 {},
	"internal/test/tidy":               {},
	"internal/test/scale":              {},
	"internal/wire":                    {},
	"internal/seam":                    {"internal/vfs"},
	"internal/test/kit/hostile":        {},
	"internal/test/kit/testsize":       {},
	"internal/test/kit/netns":          {},
	"internal/test/kit/turns":          {},
	"internal/outcome":                 {},
	"internal/history":                 {"internal/outcome"}, // for tests and node/nodetest/linear only
	"consensus/internal/core/wal":      {"internal/vfs"},
	"consensus/internal/core/replica":  {"internal/machine", "consensus/internal/core/wal"},
	"consensus/internal/core/sim":      {"internal/machine", "consensus/internal/core/founding", "consensus/internal/core/voters", "consensus/internal/core/replica", "consensus/internal/core/wal", "internal/vfs"},

	"consensus/bft":                 {"internal/outcome", "consensus", "consensus/internal/mailbox", "consensus/session", "consensus/lock", "consensus/election", "consensus/kv", "consensus/counter", "consensus/bft/internal/wire"},
	"consensus/bft/internal/wire":   {},
	"consensus/bft/internal/app":    {"internal/machine", "consensus/bft", "consensus/bft/internal/wire"},
	"consensus/bft/internal/server": {"consensus/internal/mailbox", "consensus/bft", "consensus/bft/internal/wire", "consensus/bft/internal/app"},

	"consensus/internal/mailbox":    {},
	"consensus/internal/config":     {"internal/outcome", "internal/vfs", "transport"},
	"consensus/internal/protocol":   {},
	"consensus/internal/bootstrap":  {"internal/outcome", "consensus/internal/core/founding", "internal/vfs", "internal/wire", "transport", "consensus/internal/mailbox", "consensus/internal/config", "consensus/internal/protocol"},
	"consensus/internal/client":     {"internal/vfs", "internal/outcome", "internal/wire", "transport", "consensus/internal/mailbox", "consensus/internal/config", "consensus/internal/protocol"},
	"consensus/internal/voter":      {"internal/machine", "internal/outcome", "consensus/internal/core/founding", "consensus/internal/core/voters", "consensus/internal/core/replica", "consensus/internal/core/wal", "internal/vfs", "internal/wire", "transport", "consensus/internal/mailbox", "consensus/internal/config", "consensus/internal/protocol", "consensus/internal/bootstrap"},
	"consensus/internal/engine":     {"internal/machine", "internal/outcome", "consensus/internal/core/founding", "consensus/internal/core/voters", "consensus/internal/core/wal", "internal/vfs", "internal/wire", "transport", "consensus/internal/mailbox", "consensus/internal/config", "consensus/internal/protocol", "consensus/internal/bootstrap", "consensus/internal/client", "consensus/internal/voter"},
	"consensus/internal/enginetest": {"internal/vfs", "transport", "transport/memnet", "consensus/internal/config", "consensus/internal/bootstrap", "consensus/internal/client", "consensus/internal/voter", "consensus/internal/engine"},

	"transport":                           {"internal/wire", "transport/internal/identity", "transport/internal/seal", "transport/internal/tunnel"},
	"transport/memnet":                    {},
	"membership":                          {"internal/wire", "transport"},
	"consensus":                           {"internal/outcome", "internal/vfs", "transport", "consensus/internal/config", "consensus/internal/protocol", "consensus/internal/bootstrap", "consensus/internal/client", "consensus/internal/voter", "consensus/internal/engine"},
	"consensus/observe":                   {},
	"consensus/session":                   {"internal/suspend", "consensus", "consensus/internal/turn"},
	"consensus/internal/turn":             {"internal/outcome"},
	"consensus/internal":                  {"consensus", "consensus/session", "consensus/observe"},
	"consensus/lock":                      {"consensus", "consensus/session", "consensus/internal/hold", "consensus/internal/record"},
	"consensus/election":                  {"consensus", "consensus/session", "consensus/internal/hold", "consensus/lock"},
	"consensus/kv":                        {"internal/wire", "internal/outcome", "consensus", "consensus/session", "consensus/lock", "consensus/internal/hold", "consensus/internal/record", "consensus/internal/turn"},
	"consensus/counter":                   {"consensus", "consensus/session", "consensus/internal/record"},
	"consensus/barrier":                   {"consensus", "consensus/session", "consensus/kv"},
	"consensus/limit":                     {"consensus", "consensus/session", "consensus/internal/record"},
	"consensus/once":                      {"internal/wire", "consensus", "consensus/kv", "consensus/lock", "consensus/session"},
	"consensus/twophase":                  {"internal/telemetry/series", "consensus", "consensus/election", "consensus/internal/hold", "consensus/kv", "consensus/session"},
	"consensus/synclock":                  {"consensus/lock"},
	"workqueue":                           {"consensus/observe", "workqueue/internal/stored", "internal/wire", "internal/suspend", "consensus", "consensus/session", "consensus/lock", "consensus/kv", "workqueue/queuetype", "workqueue/internal/check", "workqueue/internal/taskid", "workqueue/internal/executor", "workqueue/internal/peermsg", "workqueue/internal/steal", "workqueue/internal/volatile", "workqueue/internal/durable"},
	"workqueue/queuetype":                 {"internal/wire", "consensus"},
	"workqueue/internal/check":            {"workqueue/queuetype"},
	"workqueue/internal/taskid":           {"workqueue/queuetype"},
	"workqueue/internal/locktest":         {},
	"workqueue/internal/executor":         {"internal/wire", "workqueue/internal/deque", "consensus", "consensus/kv", "consensus/observe", "workqueue/queuetype", "workqueue/internal/check"},
	"workqueue/internal/peermsg":          {"workqueue/queuetype", "workqueue/internal/executor"},
	"workqueue/internal/steal":            {"workqueue/queuetype", "workqueue/internal/taskid", "workqueue/internal/executor", "workqueue/internal/peermsg"},
	"workqueue/internal/volatile":         {"consensus", "workqueue/queuetype", "workqueue/internal/check", "workqueue/internal/taskid", "workqueue/internal/executor", "workqueue/internal/peermsg", "workqueue/internal/steal"},
	"workqueue/internal/durable":          {"internal/outcome", "workqueue/internal/stored", "internal/wire", "consensus", "consensus/session", "consensus/kv", "workqueue/cron", "workqueue/queuetype", "workqueue/internal/check", "workqueue/internal/taskid", "workqueue/internal/executor", "workqueue/internal/peermsg", "workqueue/internal/steal"},
	"workqueue/forkjoin":                  {"workqueue/internal/deque"},
	"workqueue/internal/stored":           {"consensus", "consensus/kv"},
	"workqueue/outbox":                    {"internal/telemetry/series", "consensus", "consensus/kv", "workqueue", "workqueue/saga", "workqueue/internal/check", "workqueue/internal/stored"},
	"workqueue/progress":                  {"workqueue"},
	"workqueue/internal/placement":        {},
	"workqueue/shard":                     {"internal/telemetry/series", "membership", "consensus", "consensus/kv", "consensus/lock", "consensus/observe", "consensus/session", "workqueue/internal/placement"},
	"workqueue/saga":                      {"internal/outcome", "internal/wire", "consensus", "consensus/session", "consensus/kv", "consensus/observe", "workqueue", "workqueue/internal/executor", "workqueue/internal/durable"},
	"node":                                {"node/internal/conffile", "node/internal/policyfile", "node/backup", "node/internal/archive", "node/internal/setting", "internal/outcome", "internal/telemetry/series", "internal/machine", "internal/seam", "internal/vfs", "transport", "membership", "consensus", "workqueue", "consensus/barrier", "consensus/counter", "consensus/election", "consensus/kv", "consensus/limit", "consensus/lock", "consensus/once", "consensus/session", "consensus/observe", "node/internal/operator", "node/internal/attach", "node/internal/ledger"},
	"node/nodetest":                       {"internal/seam", "internal/vfs", "transport/memnet", "node"},
	"node/ui":                             {"workqueue/shard", "consensus/twophase", "consensus/limit", "node/site", "node/service", "membership", "consensus", "consensus/session", "consensus/lock", "consensus/election", "consensus/kv", "consensus/once", "workqueue", "workqueue/saga", "node", "node/internal/inspect", "node/internal/attach", "node/internal/doctor"},
	"node/internal/inspect":               {"internal/outcome", "workqueue/shard", "consensus/counter", "consensus/limit", "internal/wire", "consensus", "workqueue"},
	"node/backup":                         {"internal/vfs"},
	"node/internal/archive":               {"internal/machine", "node/backup"},
	"node/internal/setting":               {},
	"node/internal/conffile":              {"node/internal/setting"},
	"node/internal/policyfile":            {"internal/outcome", "transport", "node/internal/conffile", "node/internal/setting"},
	"node/internal/servicefile":           {"consensus/kv", "node", "node/service", "node/internal/attach", "node/internal/conffile", "node/internal/setting"},
	"internal/telemetry/series":           {},
	"node/service":                        {"node/internal/attach", "internal/telemetry/series", "membership", "consensus", "consensus/kv", "consensus/session"},
	"node/internal/attach":                {"node/internal/operator", "internal/telemetry/series", "internal/outcome", "transport", "membership", "consensus/session", "consensus/observe"},
	"node/internal/doctor":                {"workqueue/shard", "workqueue/outbox", "internal/outcome", "transport", "membership", "consensus", "consensus/lock", "consensus/once", "consensus/twophase", "workqueue", "workqueue/saga", "node", "node/service", "node/site", "node/internal/attach", "node/internal/inspect", "node/internal/operator"},
	"node/internal/ledger":                {"consensus/observe", "consensus/session", "workqueue"},
	"node/internal/sitetest":              {"consensus", "node/nodetest", "node/site"},
	"node/api":                            {"node/internal/conffile", "internal/telemetry/series", "internal/outcome", "internal/wire", "transport", "consensus", "consensus/counter", "consensus/election", "consensus/kv", "consensus/limit", "consensus/lock", "consensus/session", "workqueue", "node", "node/api/clatterv1", "node/internal/attach", "node/internal/inspect", "node/internal/ledger", "node/internal/operator", "node/internal/setting", "node/service"},
	"node/site":                           {"internal/telemetry/series", "internal/outcome", "internal/wire", "transport", "membership", "consensus", "consensus/counter", "consensus/election", "consensus/kv", "consensus/lock", "consensus/observe", "consensus/session", "workqueue", "node", "node/internal/attach", "node/internal/ledger", "node/service"},
	"node/service/dns":                    {"internal/vfs", "consensus", "node/service"},
	"node/nodetest/linear":                {"internal/history"},
	"internal/test/kit/testnode":          {"internal/seam", "node", "consensus", "workqueue", "consensus/kv", "consensus/lock"},
	"node/cmd/clatter/internal/sidecar":   {"consensus/kv", "node", "node/api", "node/internal/attach", "node/internal/conffile", "node/internal/setting"},
	"node/cmd/clatter":                    {"workqueue/shard", "node/cmd/clatter/internal/sidecar", "node/internal/conffile", "node/internal/policyfile", "node/internal/servicefile", "node/backup", "node/internal/setting", "consensus/limit", "internal/outcome", "node/site", "node/service/dns", "internal/seam", "internal/vfs", "internal/wire", "transport", "membership", "consensus", "workqueue", "node", "consensus/election", "consensus/kv", "consensus/lock", "consensus/session", "node/internal/inspect", "node/internal/attach", "node/internal/doctor", "node/internal/operator", "node/ui", "workqueue/progress", "workqueue/saga", "node/cmd/clatter/internal/supervise", "node/cmd/clatter/internal/console", "node/service", "consensus/twophase"},
	"node/cmd/clatter/internal/console":   {},
	"node/cmd/clatter/internal/supervise": {},
	"examples":                            {"workqueue/shard", "node/site", "node", "membership", "consensus", "workqueue", "consensus/barrier", "consensus/counter", "consensus/election", "consensus/kv", "consensus/limit", "consensus/lock", "consensus/once", "consensus/session", "workqueue/progress", "node/ui", "node/service", "workqueue/saga"},
}

func floorOf(room string) ([]string, bool) {
	for r := room; ; r = r[:max(strings.LastIndex(r, "/"), 0)] {
		if allowed, ok := floors[r]; ok || r == "" {
			return allowed, ok
		}
	}
}

// helper reports whether dir is a package under internal/ with no entry in floors. Any
// package may import a helper, and the helper's own imports then count as that package's.
func helper(dir string) bool {
	_, listed := floorOf(dir)
	return !listed && under(dir, "internal") || under(dir, "internal/wire/rawjson", "node/internal/placeholder", "consensus/internal/core/plantsnapshot")
}

// withHelpers returns the non-test files of dir and of the helpers that it imports,
// directly or through other helpers.
func withHelpers(files []*source, dir string) (all []*source) {
	dirs := []string{dir}
	for i := 0; i < len(dirs); i++ {
		for _, f := range files {
			if f.test || f.room != dirs[i] {
				continue
			}
			all = append(all, f)
			for _, path := range f.imports() {
				if d, ours := strings.CutPrefix(path, module); ours && helper(d) && !slices.Contains(dirs, d) {
					dirs = append(dirs, d)
				}
			}
		}
	}
	return all
}

// packages returns the directories that hold code other than tests.
func packages(files []*source) (dirs []string) {
	for _, f := range files {
		if !f.test && !slices.Contains(dirs, f.room) {
			dirs = append(dirs, f.room)
		}
	}
	return dirs
}

func TestRoomsStandOnTheirFloors(t *testing.T) {
	files, _ := tree(t)
	for _, dir := range packages(files) {
		if helper(dir) {
			continue
		}
		allowed, known := floorOf(dir)
		require.True(t, known, "package %s has no entry in floors", dir)
		for _, f := range withHelpers(files, dir) {
			for _, path := range f.imports() {
				if d, ours := strings.CutPrefix(path, module); ours && !helper(d) && !slices.Contains(allowed, d) {
					t.Errorf("%s imports %s, which %s must not depend on", f.path, d, dir)
				}
			}
		}
	}
}

// homes says where a library may be imported. Users' binaries get nothing else.
var homes = map[string][]string{
	"github.com/hashicorp/memberlist":   {"membership"},
	"github.com/quic-go/quic-go":        {"transport"},
	"github.com/vmihailenco/msgpack/v5": {"internal/wire", "node/internal/inspect"},
	"go.etcd.io/raft/v3":                {"consensus/internal/core/replica", "consensus/internal/core/wal", "consensus/internal/core/sim", "consensus/internal/voter"},
	"connectrpc.com/connect":            {"node/api"},
	"connectrpc.com/grpcreflect":        {"node/api"},
	"google.golang.org/protobuf":        {"node/api", "consensus/internal/core/replica", "consensus/internal/core/wal", "consensus/internal/core/sim", "consensus/internal/voter"},
	"github.com/google/btree":           {"internal/machine"},
	"golang.org/x/crypto":               {"transport"},
	"golang.org/x/net":                  {"transport", "membership"},
	"golang.org/x/sys":                  {"transport", "internal/vfs", "internal/suspend", "workqueue/progress", "node/cmd/clatter"},
	"github.com/miekg/dns":              {"node/service/dns"},
	"go.yaml.in/yaml/v3":                {"node/internal/conffile"},
	"github.com/spf13/cobra":            {"node/cmd/clatter"},
	"github.com/spf13/pflag":            {"node/cmd/clatter"},
	"github.com/stretchr/testify":       {"consensus/internal/enginetest", "internal/test"},
	"go.uber.org/goleak":                {"internal/test/kit/leaktest"}, // tests only
	"pgregory.net/rapid":                nil,
	"github.com/anishathalye/porcupine": {"internal/history"},
	"github.com/ncruces/go-sqlite3":     nil,
}

func TestLibrariesStayInTheirRooms(t *testing.T) {
	files, _ := tree(t)
	for _, f := range files {
		for _, path := range f.imports() {
			if !strings.Contains(strings.SplitN(path, "/", 2)[0], ".") || strings.HasPrefix(path, module) {
				continue
			}
			lib := ""
			for l := range homes {
				if under(path, l) {
					lib = l
				}
			}
			require.NotEmpty(t, lib, "%s imports %s: a new library needs a measured reason in the changelog and a line here", f.path, path)
			require.True(t, f.test || under(f.room, homes[lib]...), "%s imports %s outside its room", f.path, path)
		}
	}
}

// cores decide: same input, same output. What they may not touch.
var cores = []string{"workqueue/internal/placement", "internal/codec", "internal/command", "internal/machine", "internal/command/permit", "internal/forming", "consensus/internal/core/founding", "consensus/internal/core/voters", "consensus/internal/core/replica"}

var impure = []string{"os", "net", "sync", "sync/atomic", "context", "math/rand", "math/rand/v2", "crypto/rand", "log", "log/slog", "io/fs", "syscall"}

func TestCoresHaveNoEffects(t *testing.T) {
	files, _ := tree(t)
	var pure []*source
	for _, dir := range packages(files) {
		if under(dir, cores...) {
			pure = append(pure, withHelpers(files, dir)...)
		}
	}
	for _, f := range pure {
		for _, path := range f.imports() {
			require.NotContains(t, impure, path, "%s is part of a core, or is imported by one", f.path)
		}
		ast.Inspect(f.text, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
				require.Fail(t, "a core uses goroutines or channels", f.path)
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" {
					require.NotContains(t, []string{"Now", "Since", "Until", "Sleep", "After", "NewTimer", "NewTicker"}, n.Sel.Name, "%s reads the clock", f.path)
				}
			}
			return true
		})
	}
}

func TestEverythingPublicIsDocumented(t *testing.T) {
	files, _ := tree(t)
	documented := map[string]bool{}
	for _, f := range files {
		if f.test || ast.IsGenerated(f.text) || strings.Contains("/"+f.room+"/", "/internal/") {
			continue
		}
		documented[f.room] = documented[f.room] || f.text.Doc != nil
		for _, d := range f.text.Decls {
			undocumented(d, func(name string) { require.Fail(t, "no doc comment", "%s: %s", f.path, name) })
		}
	}
	for room, ok := range documented {
		require.True(t, ok, "package %s has no comment", room)
	}
}

// undocumented reports exported functions, methods of exported types, types, and
// groups of constants and variables without a comment.
func undocumented(d ast.Decl, report func(name string)) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && (d.Recv == nil || ast.IsExported(receiver(d))) {
			report(d.Name.Name)
		}
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && s.Doc == nil && s.Comment == nil && d.Doc == nil {
					report(s.Name.Name)
				}
			case *ast.ValueSpec:
				for _, n := range s.Names {
					if n.IsExported() && s.Doc == nil && s.Comment == nil && d.Doc == nil {
						report(n.Name)
					}
				}
			}
		}
	}
}

func receiver(d *ast.FuncDecl) string {
	t := d.Recv.List[0].Type
	for {
		switch x := t.(type) {
		case *ast.StarExpr:
			t = x.X
		case *ast.IndexExpr:
			t = x.X
		case *ast.IndexListExpr:
			t = x.X
		case *ast.Ident:
			return x.Name
		default:
			return ""
		}
	}
}

// banned calls would harm the host process.
var banned = map[string][]string{
	"os":  {"Exit", "Setenv"},
	"log": {"Fatal", "Fatalf", "Fatalln", "Panic", "Panicf", "SetOutput"},
}

// unwinds lists files whose panics never reach the host, with the reason.
var unwinds = map[string]string{
	"internal/test/kit/bugtest/bugtest.go": "only tests import it, and the state machine recovers",
	"workqueue/forkjoin/future.go":         "whoever calls Join is unwound up to Run, which returns an error",
	"workqueue/shard/exchange.go":          "only under an http.Server, which recovers: it is how net/http aborts a response",
}

// bent lists files that do what is banned, with the reason.
var bent = map[string]string{
	"transport/demux.go": "a variable before main begins, without which quic-go prints to the host's log",
}

func TestTheHostIsNeverHarmed(t *testing.T) {
	testsize.Medium(t)
	files, set := tree(t)
	for _, f := range files {
		if f.test || f.text.Name.Name == "main" { // a program is its own host
			continue
		}
		ast.Inspect(f.text, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if id, ok := call.Fun.(*ast.Ident); ok && id.Name == "panic" && unwinds[f.path] == "" {
				require.Fail(t, "the library never panics the host", "%s", set.Position(call.Pos()))
			}
			if sel, ok := call.Fun.(*ast.SelectorExpr); ok {
				require.NotEqual(t, "MethodByName", sel.Sel.Name, "%s: the linker then keeps every exported method of the host's program", set.Position(call.Pos()))
				if x, ok := sel.X.(*ast.Ident); ok && slices.Contains(banned[x.Name], sel.Sel.Name) && bent[f.path] == "" {
					require.Fail(t, "the library never does that to its host", "%s: %s.%s", set.Position(call.Pos()), x.Name, sel.Sel.Name)
				}
			}
			return true
		})
	}
}

// realTime lists the tests that must wait on a real clock, with the reason. A file that
// starts processes itself needs no entry.
var realTime = map[string]string{
	"node/process_test.go": "processes of their own are killed and stopped for real",
	"node/kill_test.go":    "the same",
	"node/history_test.go": "the same",

	"node/schedule_bench_test.go": "a benchmark of real nodes waits for their ticks; it has no test",

	"internal/test/bench/services/verdict_test.go": "a benchmark lets another program's watchers reconnect; it has no test",
	"internal/test/scale/cleanup_test.go":          "benchmarks of real nodes wait for expiry; it has no test",
	"internal/test/scale/shrink_test.go":           "a benchmark of real nodes waits for directories to shrink; it has no test",

	"consensus/bft/replica/internal/engine/cluster_test.go":  "replicas on real sockets are polled until a condition holds",
	"consensus/bft/replica/internal/engine/workload_test.go": "a lock on real replicas is held for a moment, so that an overlap would show",
	"consensus/bft/replica/internal/engine/stock_test.go":    "a benchmark lets CometBFT's own nodes connect; it has no test",
}

// usesFakeTime reports whether a file uses synctest, directly or through one of the helpers that start a bubble.
func usesFakeTime(f *source) bool {
	for n := range ast.Preorder(f.text) {
		if id, ok := n.(*ast.Ident); ok && (id.Name == "inBubble" || id.Name == "bubble" || id.Name == "withCharter" || id.Name == "trials" || id.Name == "simulate") {
			return true
		}
	}
	return slices.Contains(f.imports(), "testing/synctest")
}

func TestTestsDoNotSleepOnRealTime(t *testing.T) {
	files, set := tree(t)
	for _, f := range files {
		if !f.test || usesFakeTime(f) || slices.Contains(f.imports(), "os/exec") || realTime[f.path] != "" {
			continue
		}
		ast.Inspect(f.text, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "Sleep" {
				if x, ok := sel.X.(*ast.Ident); ok && x.Name == "time" {
					require.Fail(t, "a sleep on real time is a flake or a delay", "%s", set.Position(n.Pos()))
				}
			}
			return true
		})
	}
}

func TestNothingIsLeftForLater(t *testing.T) {
	testsize.Medium(t)
	files, set := tree(t)
	words := []string{"TO" + "DO", "FIX" + "ME", "XX" + "X", "not impl" + "emented"}
	for _, f := range files {
		for _, group := range f.text.Comments {
			for _, w := range words {
				require.NotContains(t, group.Text(), w, "%s", set.Position(token.Pos(group.Pos())))
			}
		}
	}
}
