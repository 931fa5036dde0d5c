package hooks

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

func TestEveryCommandHasItsOwnName(t *testing.T) {
	seen := map[string]bool{"other": true, Read.String(): true, StaleRead.String(): true}
	for op := range 256 {
		if name := Op(op).String(); command.Op(op).Known() && !command.Op(op).Batched() {
			require.False(t, seen[name], "command %d is called %q", op, name)
			seen[name] = true
		}
	}
}

func TestTheStoredFormOfACarryIsFixed(t *testing.T) {
	carry, stored := map[string]string{"b": "", "a": "xy"}, "\x01a\x02xy\x01b\x00"
	require.Equal(t, stored, encodeCarry(carry))
	require.Equal(t, carry, decodeCarry(stored))
	for _, malformed := range []string{"\x01", "\x01a", "\x01a\x02x", stored[:7], "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		require.Nil(t, decodeCarry(malformed), "%q", malformed)
	}
}

func TestWaitingLeaderNoticesCollapseIntoTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heard := make(chan observe.Leader)
		s := New(Config{Node: "n", Hooks: []observe.Hooks{{Leader: func(l observe.Leader) { heard <- l }}}})
		s.Leader("", 1) // as at the start
		s.Leader("a", 1)
		synctest.Wait()
		s.Leader("", 1)
		s.Leader("b", 2)
		s.Leader("c", 3)

		began := time.Now()
		s.Close()
		require.Equal(t, patience, time.Since(began), "a blocked hook is left behind")
		require.Equal(t, observe.Leader{Name: "a", Term: 1, Node: "n"}, <-heard)
		require.Equal(t, observe.Leader{Name: "c", Term: 3, Node: "n"}, <-heard)

		s.Leader("c", 3)
		s.Close()
		require.Equal(t, patience, time.Since(began), "an unchanged leader is not reported")
	})
}

func TestTheBuiltInMetricsDoNotAllocate(t *testing.T) {
	s, ctx, h := New(Config{Recorder: recorder.New(nil)}), context.Background(), new(Hold)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		l := s.Lock(observe.Mutex, "orders/1")
		call := s.Call(l.Wait(ctx), Op(command.OpAcquire))
		call.End(nil)
		l.Waited(1, nil)
		l.Hold(ctx, h, 1)
		h.End(nil, false, false)
	}))
}
