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

	"github.com/stretchr/testify/require"
)

var recordLogs = flag.Bool("record", false, "write testdata/v1/logs.gob.gz; run it with this file copied into a checkout of the release")

const releasedLogsFile = "testdata/v1/logs.gob.gz"

// releasedLog is a log, and what the first release made of it.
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

// Replicas of this build and of the release apply one log until the cluster version rises.
func TestVersion1AnswersAndStoresWhatTheReleaseDoes(t *testing.T) {
	if *recordLogs {
		recordReleasedLogs(t)
	}
	file, err := os.ReadFile(releasedLogsFile)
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

// recordReleasedLogs records the scripts and some random histories.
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
		s := newScript(t)
		s.play(string(text))
		keep(path, s.log)
	}
	for seed := range uint64(16) {
		c := &chance{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, m: New(), seqs: map[SessionID]uint64{}, done: map[Op]bool{}}
		var entries [][]byte
		for range 300 {
			entries = append(entries, c.entry())
			c.apply(entries[len(entries)-1])
		}
		keep(fmt.Sprint("seed ", seed), entries)
	}
	var file bytes.Buffer
	packed := gzip.NewWriter(&file)
	require.NoError(t, gob.NewEncoder(packed).Encode(logs))
	require.NoError(t, packed.Close())
	require.NoError(t, os.MkdirAll(filepath.Dir(releasedLogsFile), 0o755))
	require.NoError(t, os.WriteFile(releasedLogsFile, file.Bytes(), 0o644))
}
