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

// packages returns the directories that hold code other than tests.
func packages(files []*source) (dirs []string) {
	for _, f := range files {
		if !f.test && !slices.Contains(dirs, f.room) {
			dirs = append(dirs, f.room)
		}
	}
	return dirs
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
	"golang.org/x/sys":                  {"transport", "internal/vfs", "internal/suspend", "node/internal/archive/spool", "workqueue/progress", "node/cmd/clatter"},
	"golang.org/x/text":                 {"internal/textfile"},
	"github.com/miekg/dns":              {"node/service/dns"},
	"go.yaml.in/yaml/v3":                {"node/internal/conffile"},
	"github.com/spf13/cobra":            {"node/cmd/clatter"},
	"github.com/spf13/pflag":            {"node/cmd/clatter"},
	"github.com/stretchr/testify":       {"consensus/internal/enginetest", "internal/test"},
	"go.uber.org/goleak":                {"internal/test/kit/leaktest"}, // tests only
	"pgregory.net/rapid":                nil,
	"github.com/anishathalye/porcupine": {"internal/history"},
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
var cores = []string{"node/internal/sizing", "workqueue/internal/placement", "internal/codec", "internal/command", "internal/machine", "internal/command/permit", "internal/forming", "consensus/internal/core/founding", "consensus/internal/core/voters", "consensus/internal/core/replica"}

// clients lie in the folder of a core, but call the cluster. No core may import them.
var clients = []string{"internal/command/ask", "internal/command/horizon"}

var impure = []string{"os", "net", "sync", "sync/atomic", "context", "math/rand", "math/rand/v2", "crypto/rand", "log", "log/slog", "io/fs", "syscall"}

func TestCoresHaveNoEffects(t *testing.T) {
	files, _ := tree(t)
	var pure []*source
	reached := reachedFrom(files, func(dir string) bool { return under(dir, cores...) && !under(dir, clients...) })
	for _, f := range files {
		// The log is the replica's disk, behind an interface.
		if !f.test && reached[f.room] && !under(f.room, "consensus/internal/core/wal", "internal/vfs") {
			pure = append(pure, f)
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
				if sel.Sel.Name == "MethodByName" {
					require.IsType(t, new(ast.BasicLit), call.Args[0],
						"%s: unless the name is a literal, the linker keeps every exported method of the host's program", set.Position(call.Pos()))
				}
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

	"node/history_bench_test.go":           "benchmarks of real nodes pace a follower and wait for retention; it has no test",
	"node/schedule_bench_test.go":          "a benchmark of real nodes waits for their ticks; it has no test",
	"internal/test/memory/service_test.go": "the service, which is a real process, polls for the file that starts its workers",

	"internal/test/bench/services/verdict_test.go": "a benchmark lets another program's watchers reconnect; it has no test",
	"internal/test/external/scale/cleanup_test.go": "benchmarks of real nodes wait for expiry; it has no test",
	"internal/test/external/scale/shrink_test.go":  "a benchmark of real nodes waits for directories to shrink; it has no test",

	"consensus/bft/replica/internal/engine/cluster_test.go":  "replicas on real sockets are polled until a condition holds",
	"consensus/bft/replica/internal/engine/workload_test.go": "a lock on real replicas is held for a moment, so that an overlap would show",
	"consensus/bft/replica/internal/engine/stock_test.go":    "a benchmark lets CometBFT's own nodes connect; it has no test",
}

// usesFakeTime reports whether a file uses synctest, directly or through one of the helpers that start a bubble.
func usesFakeTime(f *source) bool {
	helpers := []string{"inBubble", "bubble", "withCharter", "trials", "simulate", "inCluster", "withMembers", "onPlatform", "inFakeTime", "onOneNode"}
	helpers = append(helpers, "mailRig", "endsCluster", "webCluster", "withLoopRig") // these rigs exist only in a bubble
	for n := range ast.Preorder(f.text) {
		if id, ok := n.(*ast.Ident); ok && slices.Contains(helpers, id.Name) {
			return true
		}
	}
	return slices.Contains(f.imports(), "testing/synctest")
}

func startsProcesses(path string) bool {
	return path == "os/exec" || path == module+"internal/test/kit/proc"
}

func TestTestsDoNotSleepOnRealTime(t *testing.T) {
	files, set := treeWithRigs(t)
	for _, f := range files {
		if !f.test || usesFakeTime(f) || slices.ContainsFunc(f.imports(), startsProcesses) || realTime[f.path] != "" {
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
	files, set := treeWithRigs(t)
	words := []string{"TO" + "DO", "FIX" + "ME", "XX" + "X", "not impl" + "emented"}
	for _, f := range files {
		for _, group := range f.text.Comments {
			for _, w := range words {
				require.NotContains(t, group.Text(), w, "%s", set.Position(token.Pos(group.Pos())))
			}
		}
	}
}
