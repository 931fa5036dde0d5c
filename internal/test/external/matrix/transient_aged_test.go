package matrix

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/version"
)

// agedBackup returns the aged state as a backup file, and the records that its restore keeps.
func agedBackup(t *testing.T) ([]byte, aged.Records) {
	m, err := aged.BuildThin(version.Newest)
	require.NoError(t, err)
	state := m.Encode()
	file := fmt.Appendf(nil, "clatter backup 1 {\"index\":%d,\"bytes\":%d}\n%s", m.Applied(), len(state), state)
	sum := sha256.Sum256(file)
	contents, err := aged.Read(m)
	require.NoError(t, err)
	return append(file, sum[:]...), contents.Durable
}

func (r *trial) restore(backup []byte) { r.must(r.admin().Restore(r.ctx(), bytes.NewReader(backup))) }

// records lists what the cluster stores.
func (r *trial) records() aged.Records {
	var file bytes.Buffer
	r.must(r.admin().Snapshot(r.ctx(), &file))
	_, state, _ := bytes.Cut(file.Bytes()[:file.Len()-sha256.Size], []byte("\n"))
	m, err := machine.Load(bytes.NewReader(state), int64(len(state)))
	r.must(err)
	contents, err := aged.Read(m)
	r.must(err)
	return contents.Live
}
