package site

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

const slowCommit = 100 * time.Millisecond

// duringACommit runs a test while a gateway waits for the commit of a caller's command with the ID 1.
func duringACommit(t *testing.T, test func(t *testing.T, c *rawCaller)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := nodetest.NewWAN(t).Cluster(3)
		n, cfg := cluster.Node(0), Config{Site: "nyc", Listen: cluster.GatewayAddr(0), Export: Export{Write: []string{All}}}
		go func() { _ = Serve(t.Context(), n, cfg) }()
		time.Sleep(200 * time.Millisecond)

		c, welcome := connectAs(t, gatewayOf(n), "fra", "a")
		require.EqualValues(t, endsCancelled, welcome.args[2])
		cluster.SetLinks(memnet.Rule{Delay: slowCommit / 2})

		open := command.NewCmd(command.OpOpenSession, &command.OpenSession{TTL: uint64(time.Minute)})
		require.NoError(t, c.WriteFrames(frame{kind: frameDo, id: 1, body: open.Encode()}.append(nil)))
		synctest.Wait()
		test(t, c)
	})
}

func TestAGatewayEndsACancelledCommandWhenItsClusterHasAnswered(t *testing.T) {
	duringACommit(t, func(t *testing.T, c *rawCaller) {
		began := time.Now()
		last, err := exchange(c.conn, &frame{kind: frameCancel, id: 1})
		require.NoError(t, err)
		require.Equal(t, cancelled(1, true).args, last.args)
		require.GreaterOrEqual(t, time.Since(began), slowCommit)
	})
}

// The caller would take a failure to mean that nothing has happened.
func TestAStreamThatEndsReportsNoCommandAsCancelled(t *testing.T) {
	duringACommit(t, func(t *testing.T, c *rawCaller) {
		require.NoError(t, c.WriteFrames(frame{kind: frameWelcome, id: 2}.append(nil))) // this ends the stream
		for f, err := readFrame(c.conn); err == nil; f, err = readFrame(c.conn) {
			require.NotEqualValues(t, 1, f.id, "%+v", f)
		}
	})
}

func TestAnAbandonedCallKeepsItsRoomUntilTheGatewayEndsIt(t *testing.T) {
	l := &link{ready: wait.NewSignal(), backlog: newBacklog()}
	k := &call{kind: frameDo, id: 1, op: command.OpTxn, size: flow.MinWindow, made: time.Now()}
	l.enqueue(k)
	require.Same(t, k, l.next())

	l.ended(k, false)
	require.Equal(t, 1, l.backlog.Gate(flow.Writes).Parcels())

	require.NoError(t, new(client).receive(l, cancelled(1, false)))
	require.Zero(t, l.backlog.Gate(flow.Writes).Parcels())
	require.Empty(t, l.backlog.abandoned)
}
