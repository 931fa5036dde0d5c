package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestOnlyAWatchThatMissedAChangeIsCompacted(t *testing.T) {
	b := newRig(t, 1)
	b.m.limit.Events = 2
	write := func(kind command.KeyOpKind, key string) command.Rev {
		b.seq++
		r, _ := b.do(command.Cmd{Session: b.ids[0], Seq: b.seq, Op: command.OpTxn}, &command.Txn{Ops: []command.KeyOp{{Kind: kind, Key: key}}})
		return r.Rev
	}
	churn := func() {
		for i := range 3 {
			write(command.KeyPut, fmt.Sprint("busy/", i))
		}
	}
	resume := func(topic command.Topic, name string, rev command.Rev) command.Code {
		restored := New()
		require.NoError(t, restored.Restore(b.m.Encode()))
		return restored.Query(&command.Query{Kind: command.QueryHistory, Topic: topic, Name: name, Rev: rev}).Code
	}
	early := write(command.KeyPut, "quiet/a")
	churn()
	require.Equal(t, command.Compacted, resume(command.TopicKeys, "quiet/", early), "version 1")
	b.setVersion(2)
	require.Equal(t, command.Compacted, resume(command.TopicKeys, "quiet/", early), "dropped before the upgrade")

	from := write(command.KeyPut, "quiet/a")
	write(command.KeyPut, "brief/a")
	deleted := write(command.KeyDelete, "brief/a")
	b.seq++
	b.do(command.Cmd{Session: b.ids[0], Seq: b.seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceElection, Name: "quiet/boss"})
	churn()
	require.Equal(t, command.OK, resume(command.TopicKeys, "quiet/", from))
	require.Equal(t, command.Compacted, resume(command.TopicKeys, "quiet/", from-1))
	require.Equal(t, command.Compacted, resume(command.TopicKeys, "brief/", from), "created and deleted in the gap")
	require.Equal(t, command.OK, resume(command.TopicKeys, "brief/", deleted))
	require.Equal(t, command.Compacted, resume(command.TopicElection, "quiet/boss", from))
	require.Equal(t, command.OK, resume(command.TopicElection, "quiet/", from), "election names match exactly")
	require.Equal(t, command.OK, b.m.Query(&command.Query{Kind: command.QueryScan, Name: "quiet/", After: "quiet/a", Rev: from}).Code)
	require.Equal(t, command.Compacted, b.m.Query(&command.Query{Kind: command.QueryScan, Name: "brief/", After: "brief/a", Rev: from}).Code)

	backup, err := Backup(b.m.Encode())
	require.NoError(t, err)
	require.Equal(t, command.OK, b.bring(backup).Code)
	require.Equal(t, command.Compacted, resume(command.TopicKeys, "quiet/", from), "a restore")
}
