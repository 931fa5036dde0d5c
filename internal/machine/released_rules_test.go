package machine

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

var recordLogs = flag.Bool("record", false, "record the logs of this build's newest cluster version; set it to close that version")

func releasedLogsFile(v int) string { return fmt.Sprintf("testdata/v%d/logs.gob.gz", v) }

// releasedLog is a log, and what a release made of it.
type releasedLog struct {
	Name    string
	Entries [][]byte
	Hashes  []uint64 // after each entry
	Digest  uint64   // of the final state
}

func (l *releasedLog) add(t *testing.T, m *Machine, entry []byte) {
	_, err := m.Apply(m.applied+1, 1, entry)
	require.NoError(t, err)
	l.Entries, l.Hashes = append(l.Entries, entry), append(l.Hashes, m.Hash())
}

// Replicas of this build and of a release apply one log until the cluster version rises.
func TestAReleasedVersionAnswersAndStoresWhatItsReleaseDoes(t *testing.T) {
	testsize.Medium(t)
	if *recordLogs {
		recordReleasedLogs(t)
	}
	for v := version.First; v <= version.Released; v++ {
		t.Run(fmt.Sprint("v", v), func(t *testing.T) { replayReleasedLogs(t, v) })
	}
}

func replayReleasedLogs(t *testing.T, v int) {
	file, err := os.ReadFile(releasedLogsFile(v))
	require.NoError(t, err)
	plain, err := gzip.NewReader(bytes.NewReader(file))
	require.NoError(t, err)
	var logs []releasedLog
	require.NoError(t, gob.NewDecoder(plain).Decode(&logs))
	require.NotEmpty(t, logs)
	for _, want := range logs {
		var got releasedLog
		m := New()
		for i, entry := range want.Entries {
			got.add(t, m, entry)
			require.Equal(t, want.Hashes[i], m.Hash(), "%s: the answers or events of entry %d differ", want.Name, i)
		}
		require.Equal(t, want.Digest, m.Digest(), "%s: the snapshot differs", want.Name)
	}
}

// recordReleasedLogs records the scripts and some random histories. Each is recorded from the first
// version, which covers the upgrade if it has one, and again from the newest.
func recordReleasedLogs(t *testing.T) {
	var logs []releasedLog
	keep := func(name string, entries [][]byte) {
		l, m := releasedLog{Name: name}, New()
		for _, entry := range entries {
			l.add(t, m, entry)
		}
		l.Digest = m.Digest()
		logs = append(logs, l)
	}
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, v := range []int{version.First, version.Newest} {
			s := newScript(t)
			s.play(fmt.Sprintf("version %d\n%s", v, text))
			keep(fmt.Sprintf("%s from version %d", path, v), s.log)
		}
	}
	for seed := range uint64(32) {
		c := &chance{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, m: New(), seqs: map[command.SessionID]uint64{}, done: map[command.Op]bool{}}
		var entries [][]byte
		var wallOffset int64
		for step := range 300 {
			stamp, cmds, err := command.DecodeEntry(c.entry())
			require.NoError(t, err)
			if step == int(seed%4)*50 {
				cmds = append(cmds, command.Encode(&command.Cmd{Op: command.OpVersion, Body: command.Encode(&command.SetVersion{To: version.Newest})}))
			}
			if c.IntN(50) == 0 { // the wall clock steps
				wallOffset += (c.Int64N(90) - 30) * int64(time.Second)
			}
			stamp.Version, stamp.Wall = uint8(c.m.Version()), stamp.Wall+int64(time.Hour)+wallOffset
			entries = append(entries, command.AppendEntry(nil, stamp, cmds))
			c.apply(entries[step])
		}
		keep(fmt.Sprint("seed ", seed), entries)
	}
	var file bytes.Buffer
	packed := gzip.NewWriter(&file)
	require.NoError(t, gob.NewEncoder(packed).Encode(logs))
	require.NoError(t, packed.Close())
	require.NoError(t, os.MkdirAll(filepath.Dir(releasedLogsFile(version.Newest)), 0o755))
	require.NoError(t, os.WriteFile(releasedLogsFile(version.Newest), file.Bytes(), 0o644))
}
