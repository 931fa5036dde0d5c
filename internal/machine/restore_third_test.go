package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// thirdCron leaves out later fields. They would change the hash, whose length moves the end of the buffer.
type thirdCron struct{ *command.Cron }

func (c thirdCron) Fields(k *codec.Coder) {
	k.Version = version.Third
	c.Cron.Fields(k)
}

// withSchedule returns a state of version 3 with a schedule, and with a key and a task of the given sizes.
func withSchedule(t *testing.T, keyBytes, taskBytes int) *bulk {
	c := newBulkAt(t, version.Third, time.Second)
	c.do(c.other, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, keyBytes)}}})
	c.submit(command.TaskSpec{Payload: make([]byte, taskBytes)})
	c.do(c.other, command.OpCron, thirdCron{&command.Cron{Queue: "q", Name: "tick", Schedule: "* * * * *", New: true}})
	return c
}

// The verdicts are those of commit 9b500a6. They depend on where its buffer ends.
var thirdReleaseVerdicts = []struct {
	keyBytes, taskBytes int
	accepted            bool
}{
	{0, 100, true},
	{0, 70_000, false},
	{35_105, 30_000, true},
	{35_106, 30_000, false},
	{65_152, 30_000, false},
	{65_153, 30_000, true},
}

func TestAtVersionThreeARestoreHasTheVerdictOfTheThirdRelease(t *testing.T) {
	testsize.Medium(t)
	for _, v := range thirdReleaseVerdicts {
		from := withSchedule(t, v.keyBytes, v.taskBytes)
		backup := from.backupFor(Destination{})
		accepted := func(clusterVersion int, backup []byte) bool {
			return newBulkAt(t, clusterVersion, time.Second).bringBackup(backup).Code == command.OK
		}
		require.Equal(t, v.accepted, accepted(version.Third, backup), "%+v", v)
		require.True(t, accepted(version.Fourth, backup), "%+v", v)
	}
}

func TestStreamedPiecesAreThoseOfTheWholeBackup(t *testing.T) {
	from := withSchedule(t, 600_000, 600_000) // more than a block
	m, err := decoded(from.m.Encode(), nil)
	require.NoError(t, err)
	streamed, err := m.IntoPieces(Destination{})
	require.NoError(t, err)
	var got, want []command.Restore
	for piece := range streamed {
		got = append(got, *piece)
	}
	for piece := range Pieces(from.backupFor(Destination{})) {
		want = append(want, *piece)
	}
	require.Equal(t, want, got)
}
