package site

import (
	"encoding/binary"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
)

// These tests read the memory of the process, so they are not parallel.

func memStats() (m runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m
}

// settle lets the gateway do all that it can.
func settle() {
	time.Sleep(time.Second)
	synctest.Wait()
}

func requireGrowthBelow(t *testing.T, limit, before, after uint64) {
	t.Helper()
	t.Logf("grew by %d MiB", (int64(after)-int64(before))>>20)
	require.Less(t, after, before+limit)
}

func TestAGatewayCountsAListBeforeItDecodesIt(t *testing.T) {
	onGateway(t, func(t *testing.T, g *gateway) {
		c, _ := connectAs(t, g, "fra", "a")
		for _, n := range []int{maxCommand - 100, maxFrame - 100} {
			emptyTasks := slices.Concat([]byte{1, 'q'}, binary.AppendUvarint(nil, uint64(n)), make([]byte, n))
			body := (&command.Cmd{Op: command.OpSubmit, Body: emptyTasks}).Encode()
			before := memStats()
			_, err := c.ask(frame{kind: frameDo, body: body})
			requireGrowthBelow(t, 8*maxFrame, before.TotalAlloc, memStats().TotalAlloc)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

func TestUnreadWatchesDoNotEachKeepACopyOfAChange(t *testing.T) {
	onGateway(t, func(t *testing.T, g *gateway) {
		const watches, size = 100, 1 << 20
		c, _ := connectAs(t, g, "fra", "a")
		for id := range uint64(watches) {
			require.NoError(t, c.WriteFrames(frame{kind: frameWatch, id: id + 1, args: [3]uint64{uint64(command.TopicKeys)}, body: []byte("k")}.append(nil)))
		}
		settle()
		before := memStats()
		_, err := g.node.KV("").Put(t.Context(), "k", make([]byte, size))
		require.NoError(t, err)
		settle()
		requireGrowthBelow(t, watches*size/4, before.HeapAlloc, memStats().HeapAlloc)
		for got := 0; got < watches; {
			f, err := readFrame(c.conn)
			if require.NoError(t, err); len(f.body) > size {
				got++
			}
		}
	})
}

func TestStreamsThatDoNotReadShareALimitAndDelayNoOther(t *testing.T) {
	onGateway(t, func(t *testing.T, g *gateway) {
		const streams, size = 16, 256 << 10
		_, err := g.node.KV("").Put(t.Context(), "k", make([]byte, size))
		require.NoError(t, err)
		get := frame{kind: frameQuery, body: command.Encode(&command.Query{Kind: command.QueryKey, Name: "k"})}
		before := memStats()
		for range streams {
			c, _ := connectAs(t, g, "fra", "a")
			for get.id = 1; get.id <= 100; get.id++ {
				require.NoError(t, c.WriteFrames(get.append(nil)))
			}
		}
		settle()
		requireGrowthBelow(t, streams*maxReads*size/2, before.HeapAlloc, memStats().HeapAlloc)
		other, _ := connectAs(t, g, "ams", "a")
		res, err := other.ask(get)
		require.NoError(t, err)
		require.Greater(t, len(res.Body), size)
	})
}
