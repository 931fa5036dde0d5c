package tidy

import (
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// decoding names the calls by which a file reads bytes that may come from a peer or
// from a disk.
var decoding = []string{
	"wire.Unmarshal", "wire.Check", "wire.ReadFrame", "wire.ParseRequest", "wire.ParseResponse",
	"machine.Decode", "machine.DecodeEntry", "proto.Unmarshal", "json.Unmarshal", "msgpack.Unmarshal", "binary.Uvarint", "binary.Varint",
	"BigEndian.Uint16", "BigEndian.Uint32", "BigEndian.Uint64", "LittleEndian.Uint16", "LittleEndian.Uint32", "LittleEndian.Uint64",
	"x509.ParseCertificate",
}

// fuzzed says which fuzz targets try what a file reads: "room Target".
var fuzzed = map[string][]string{
	"internal/wire/canonical.go":              {"internal/wire FuzzCheck"},
	"internal/wire/check.go":                  {"internal/wire FuzzCheck"},
	"internal/wire/fits.go":                   {"internal/wire FuzzFits"},
	"internal/wire/frame.go":                  {"internal/wire FuzzFrame"},
	"internal/wire/msgpack.go":                {"internal/wire FuzzCheck"},
	"internal/wire/rpc.go":                    {"internal/wire FuzzRPCHeader"},
	"internal/machine/coder.go":               {"internal/machine FuzzMessage", "internal/machine FuzzEntry", "internal/machine FuzzApply", "internal/machine FuzzRestore"},
	"internal/machine/snapshot.go":            {"internal/machine FuzzRestore"},
	"internal/machine/machine.go":             {"internal/machine FuzzApply", "internal/machine FuzzEntry"},
	"internal/replica/apply.go":               {"internal/replica FuzzChange"},
	"internal/replica/change.go":              {"internal/replica FuzzChange"},
	"internal/replica/office.go":              {"internal/replica FuzzTimers"},
	"internal/wal/frame.go":                   {"internal/wal FuzzFrame", "internal/wal FuzzDamagedLog"},
	"internal/wal/record.go":                  {"internal/wal FuzzRecord", "internal/wal FuzzDamagedLog"},
	"internal/wal/segment.go":                 {"internal/wal FuzzFrame", "internal/wal FuzzDamagedLog"},
	"internal/wal/storage.go":                 {"internal/wal FuzzRecord", "internal/wal FuzzDamagedLog"},
	"internal/wal/snapshot.go":                {"internal/wal FuzzFrame", "internal/wal FuzzDamagedLog"},
	"internal/wal/snapshot_read.go":           {"internal/wal FuzzFrame", "internal/wal FuzzDamagedLog"},
	"transport/hello.go":                      {"transport FuzzHello"},
	"transport/link.go":                       {"transport FuzzHello", "internal/wire FuzzFrame"},
	"transport/stream.go":                     {"internal/wire FuzzFrame"},
	"transport/rpc.go":                        {"internal/wire FuzzRPCHeader"},
	"transport/demux.go":                      {"transport FuzzPacket", "transport/internal/seal FuzzOpenSeal"},
	"transport/internal/identity/identity.go": {"transport/internal/identity FuzzCertificate"},
	"transport/internal/identity/pki.go":      {"transport/internal/identity FuzzCertificate"},
	"membership/meta.go":                      {"membership FuzzDecodeMeta"},
	"membership/discover.go":                  {"membership FuzzSeed", "membership FuzzSeedFile"},
	"consensus/protocol.go":                   {"consensus FuzzFrames"},
	"consensus/link.go":                       {"consensus FuzzFrames"},
	"consensus/serve.go":                      {"consensus FuzzFrames", "internal/machine FuzzMessage"},
	"consensus/hub.go":                        {"internal/machine FuzzMessage"},
	"consensus/local.go":                      {"internal/machine FuzzMessage"},
	"consensus/receiver.go":                   {"consensus FuzzFrames"},
	"consensus/sender.go":                     {"internal/replica FuzzStep"},
	"consensus/read.go":                       {"consensus FuzzRound"},
	"consensus/stale.go":                      {"consensus FuzzFrames"},
	"consensus/store.go":                      {"consensus FuzzIdentity"},
	"consensus/founder.go":                    {"consensus FuzzFounding"},
	"consensus/seats.go":                      {"consensus FuzzSeats"},
	"consensus/internal/hold/request.go":      {"internal/machine FuzzMessage"},
	"consensus/limit/limiter.go":              {"internal/machine FuzzMessage"},
	"consensus/lock/lock.go":                  {"internal/machine FuzzMessage"},
	"consensus/session/keeper.go":             {"internal/machine FuzzMessage"},
	"consensus/session/operator.go":           {"internal/machine FuzzMessage"},
	"consensus/session/renew.go":              {"internal/machine FuzzMessage"},
	"consensus/election/election.go":          {"internal/machine FuzzMessage"},
	"consensus/kv/read.go":                    {"internal/machine FuzzMessage"},
	"consensus/kv/write.go":                   {"internal/machine FuzzMessage"},
	"consensus/kv/submit.go":                  {"internal/machine FuzzMessage"},
	"consensus/kv/watch.go":                   {"internal/machine FuzzMessage"},
	"consensus/kv/map.go":                     {"internal/wire FuzzCheck"},
	"workqueue/message.go":                    {"workqueue FuzzMessages"},
	"workqueue/task.go":                       {"internal/wire FuzzCheck", "workqueue FuzzTaskID"},
	"workqueue/want.go":                       {"internal/machine FuzzMessage"},
	"workqueue/lease.go":                      {"internal/machine FuzzMessage"},
	"workqueue/await.go":                      {"internal/machine FuzzMessage"},
	"workqueue/durable.go":                    {"internal/machine FuzzMessage"},
	"workqueue/cron.go":                       {"internal/machine FuzzMessage"},
	"workqueue/ack.go":                        {"internal/machine FuzzMessage"},
	"workqueue/debt.go":                       {"internal/machine FuzzMessage", "workqueue FuzzMessages"},
	"workqueue/loan.go":                       {"internal/machine FuzzMessage", "workqueue FuzzMessages"},
	"workqueue/pool.go":                       {"internal/wire FuzzCheck"},
	"workqueue/reserve.go":                    {"internal/wire FuzzCheck"},
	"workqueue/control.go":                    {"internal/machine FuzzMessage", "internal/wire FuzzCheck"},
	"node/backup.go":                          {"node FuzzBackup", "internal/machine FuzzBackup"},
	"node/admin.go":                           {"internal/machine FuzzMessage"},
	"node/identity.go":                        {"node FuzzIdentity"},
}

// local lists files whose calls read only what the same process has just made.
var local = map[string]string{
	"internal/machine/hash.go":    "hashes the state, eight bytes at a time",
	"workqueue/engine.go":         "turns random bytes into a number",
	"consensus/lock/partition.go": "turns a hash into a number",
}

func TestEveryDecoderHasAFuzzTarget(t *testing.T) {
	files, _ := tree(t)
	targets, reads := map[string]bool{}, map[string]bool{}
	for _, f := range files {
		for _, d := range f.text.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.test && strings.HasPrefix(fn.Name.Name, "Fuzz") {
				targets[f.room+" "+fn.Name.Name] = true
				corpus, _ := filepath.Glob(filepath.Join("../..", f.room, "testdata/fuzz", fn.Name.Name, "*"))
				require.NotEmpty(t, corpus, "%s of %s has no corpus in the tree: copy a few files from $(go env GOCACHE)/fuzz", fn.Name.Name, f.room)
			}
		}
		if !f.test && !under(f.room, "internal/sim", "examples") {
			reads[f.path] = decodes(f)
		}
	}
	for path, does := range reads {
		if does && local[path] == "" && len(fuzzed[path]) == 0 {
			t.Errorf("%s decodes bytes and no fuzz target is named for it here", path)
		}
	}
	for path, by := range fuzzed {
		require.Contains(t, reads, path, "there is no such file any more")
		for _, target := range by {
			require.True(t, targets[target], "%s is fuzzed by %s, which does not exist", path, target)
		}
	}
}

// decodes reports whether a file has one of the calls, with or without its package
// name, as it is written inside the package.
func decodes(f *source) (does bool) {
	room := f.room[strings.LastIndex(f.room, "/")+1:]
	ast.Inspect(f.text, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		name := ""
		switch fn := call.Fun.(type) {
		case *ast.Ident:
			name = room + "." + fn.Name
		case *ast.SelectorExpr:
			switch x := fn.X.(type) {
			case *ast.Ident:
				name = x.Name + "." + fn.Sel.Name
			case *ast.SelectorExpr:
				name = x.Sel.Name + "." + fn.Sel.Name
			}
		}
		does = does || slices.Contains(decoding, name)
		return true
	})
	return does
}
