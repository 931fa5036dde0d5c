package sqlite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func TestRivalRelaysMakeOneTaskOfEachRowThroughCrashesAndRestores(t *testing.T) {
	for _, keep := range []time.Duration{0, 24 * time.Hour} {
		t.Run(fmt.Sprint("keep ", keep), func(t *testing.T) { inBubble(t, func(t *testing.T) { rivalRelays(t, keep) }) })
	}
}

func rivalRelays(t *testing.T, keep time.Duration) {
	ctx, db := t.Context(), inMemory(t)
	c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
	var rigs [3]*outboxsuite.Rig
	var stop [3]func()
	start := func(i int) {
		rigs[i] = outboxsuite.New(t, c.Node(i), db, outbox.Config{Table: "box", Keep: keep})
		stop[i] = rigs[i].Relay()
	}
	for i := range rigs {
		start(i)
	}
	var want []string
	var backup bytes.Buffer
	for step := range testsize.Pick(200, 3000) {
		i := rand.N(3)
		want = append(want, fmt.Sprint(step))
		rigs[i].Commit(rigs[i].Mail, fmt.Sprint(step))
		rigs[rand.N(3)].Box.Wake()
		time.Sleep(rand.N(10 * time.Millisecond))
		switch {
		case step%100 == 20:
			require.NoError(t, c.Node(i).Admin().Snapshot(ctx, &backup))
		case step%100 == 40 && keep > 0:
			require.NoError(t, c.Node(i).Admin().Restore(ctx, &backup))
		case step%100 == 70:
			leader := c.Index(c.WaitLeader(ctx))
			c.Crash(leader)
			c.Restart(leader)
			start(leader)
		case step%3 == 0:
			stop[i]()
			stop[i] = rigs[i].Relay()
		}
	}
	rigs[0].Expect(want...)
}

// relayWithoutSettling leaves a row in the table after it has become a task. The DELETE reports no error.
func relayWithoutSettling(r *outboxsuite.Rig, payload string) {
	r.Exec("CREATE TRIGGER refuse BEFORE DELETE ON %s BEGIN SELECT RAISE(IGNORE); END")
	r.Commit(r.Mail, payload)
	stop := r.Relay()
	time.Sleep(10 * time.Second)
	stop()
	r.Exec("DROP TRIGGER refuse")
}

func TestTwoDatabasesMayShareAName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := single(t, outbox.Config{})
		b := outboxsuite.New(t, a.Node, inMemory(t), a.Config)
		relayWithoutSettling(a, "a")
		relayWithoutSettling(b, "b")
		require.Equal(t, 1, a.Rows())
		a.Relay()
		a.Expect("a", "b")
	})
}

func TestARowThatReusesAnIDIsNotLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		relayWithoutSettling(r, "first")
		r.Exec("DELETE FROM %s WHERE id = 1")
		r.Commit(r.Mail, "second")
		r.Exec("UPDATE %s SET id = 1 WHERE id = 2")
		r.Relay()
		r.Expect("first", "second")
	})
}

func TestAnIdleRelayReplaysKeptRowsAfterEachRestoreAndIntoANewCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{Keep: time.Hour})
		var backup bytes.Buffer
		require.NoError(t, r.Node.Admin().Snapshot(t.Context(), &backup))
		stop := r.Relay()
		r.Commit(r.Mail, "kept")
		r.Flush()
		for range 2 {
			require.NoError(t, r.Node.Admin().Restore(t.Context(), bytes.NewReader(backup.Bytes())))
			time.Sleep(20 * time.Second)
			r.Expect("kept")
		}
		stop()
		r = outboxsuite.New(t, nodetest.Single(t), r.DB, r.Config)
		r.Relay()
		time.Sleep(20 * time.Second)
		r.Expect("kept")
	})
}

func TestRowsThatOnlyAnotherRelayCanSubmitWaitForIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Expect, cfg.FoundAlone, cfg.NonVoter = 1-i, i == 0, i == 1
			cfg.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"shop", "mail"}}}
		}))
		r := outboxsuite.New(t, c.Node(1), inMemory(t), outbox.Config{})
		r.Commit(r.Queue("forbidden", workqueue.Config{}), "")
		newer := binary.BigEndian.AppendUint32([]byte{200}, crc32.ChecksumIEEE([]byte{200}))
		r.Exec("INSERT INTO %s (token, queue, task, created) VALUES (1, 'newer', ?, 0)", newer)
		r.Commit(r.Mail, "allowed")
		waitingAfter := func(relay *outboxsuite.Rig) int64 {
			relay.Relay()
			time.Sleep(10 * time.Second)
			s, err := r.Box.Status(t.Context())
			require.NoError(t, err)
			require.Zero(t, s.Parked)
			return s.Waiting
		}
		require.EqualValues(t, 2, waitingAfter(r))
		require.EqualValues(t, 1, waitingAfter(outboxsuite.New(t, c.Node(0), r.DB, r.Config)))
	})
}

func TestATruncatedTableKeepsOneReport(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		r.Relay()
		time.Sleep(time.Second)
		r.Exec("DELETE FROM %s")
		time.Sleep(time.Minute)
		reports, err := outbox.Reports(t.Context(), r.Node)
		require.NoError(t, err)
		require.Len(t, reports, 1)
	})
}
