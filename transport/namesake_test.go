package transport

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

// lines collects what a node logs.
type lines struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// Protocol 31: who met a newer start is no longer shut out once that is gone; while it
// lives the older one is told where, and nothing goes back and forth.
func TestAnOlderStartIsLetInAgainOnceTheNewerIsGone(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, end := range []string{"closed", "cut off"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net, a, old, book := memPair(t)
				var seen events
				a.Watch(seen.add)
				a.Handle(ClassCommand, echo)
				old.Handle(ClassCommand, echo)
				logged := &lines{}
				a.log = slog.New(slog.NewTextHandler(logged, nil))
				_, err := ask(within(t, time.Second), old, "a", "first")
				require.NoError(t, err)
				net.Partition([]string{"10.0.0.1:7000", "10.0.0.3:7000"}, []string{"10.0.0.2:7000"})
				time.Sleep(15 * time.Second)
				twin := mem(t, net, "b", 2, "10.0.0.3:7000", book)
				_, err = ask(within(t, time.Second), twin, "a", "second")
				require.NoError(t, err)
				net.Heal()
				for range 8 { // less than an idle connection lasts
					_, err = ask(within(t, 10*time.Second), old, "a", "and I?")
					require.ErrorIs(t, err, errStale)
					require.ErrorContains(t, old.Namesake(), "10.0.0.3:7000")
				}
				require.Equal(t, 1, strings.Count(logged.String(), "two nodes have one name"), logged.String())
				require.Contains(t, logged.String(), "10.0.0.2:7000")
				require.Equal(t, []string{"b#1 up", "b#1 down", "b#2 up"}, seen.all())

				if end == "closed" {
					require.NoError(t, twin.Close())
				} else {
					net.Isolate("10.0.0.3:7000")
					time.Sleep(15 * time.Second)
				}
				_, err = ask(within(t, 30*time.Second), old, "a", "now?")
				require.NoError(t, err)
				time.Sleep(time.Second)
				require.NoError(t, old.Namesake())
				require.Equal(t, []string{"b#1 up", "b#1 down", "b#2 up", "b#2 down", "b#1 up"}, seen.all())
			})
		})
	}
}

// Without a connection to the newer start it is asked where it was last: an idle
// connection that was closed is no death.
func TestAnOlderStartIsRefusedWhileTheNewerAnswersADial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, old, book := memPair(t)
		twin := mem(t, net, "b", 2, "10.0.0.3:7000", book)
		a.Handle(ClassCommand, echo)
		_, err := ask(within(t, time.Second), twin, "a", "x")
		require.NoError(t, err)
		time.Sleep(3 * time.Minute)
		require.Nil(t, a.current("b", ctl), "nobody has used the connection")
		_, err = ask(within(t, 10*time.Second), old, "a", "y")
		require.ErrorIs(t, err, errStale)
		require.NotNil(t, a.current("b", ctl))
	})
}

// What a dead start has sent comes late: nothing of it makes the node old again.
func TestLatePacketsOfADeadStartDoNotBringItBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, old, book := memPair(t)
		a.Handle(ClassCommand, echo)
		net.Set("10.0.0.2:7000", "10.0.0.1:7000", memnet.Rule{Delay: 2 * time.Second})
		go func() { _, _ = ask(within(t, time.Second), old, "a", "late") }()
		time.Sleep(1500 * time.Millisecond)
		require.NoError(t, old.Close())
		fresh := mem(t, net, "b", 2, "10.0.0.3:7000", book)
		_, err := ask(within(t, time.Second), fresh, "a", "x")
		require.NoError(t, err)
		require.NoError(t, fresh.Close())
		time.Sleep(time.Minute)
		who, up, _ := a.state("b")
		require.False(t, up, who)
	})
}

// Nodes that were all set up with one name are refused by turns, for as long as they run: that is
// said once of each of them.
func TestManyNodesOfOneNameDoNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, first, book := memPair(t)
		second := mem(t, net, "b", 2, "10.0.0.3:7000", book)
		third := mem(t, net, "b", 3, "10.0.0.4:7000", book)
		a.Handle(ClassCommand, echo)
		logged := &lines{}
		a.log = slog.New(slog.NewTextHandler(logged, nil))
		_, err := ask(within(t, time.Second), third, "a", "x")
		require.NoError(t, err)
		for range 5 {
			for _, late := range []*Transport{first, second} {
				_, err = ask(within(t, 10*time.Second), late, "a", "and I?")
				require.ErrorIs(t, err, errStale)
			}
		}
		require.Equal(t, 2, strings.Count(logged.String(), "two nodes have one name"), logged.String())
	})
}

// The same, where the older one is dialed: the question to the newer one must not wait for the very
// dial that asks it.
func TestAnOlderStartThatIsDialedIsRefusedWhileTheNewerAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, old, book := memPair(t)
		twin := mem(t, net, "b", 2, "10.0.0.3:7000", book)
		a.Handle(ClassCommand, echo)
		_, err := ask(within(t, time.Second), twin, "a", "x")
		require.NoError(t, err)
		time.Sleep(3 * time.Minute)
		require.Nil(t, a.current("b", ctl), "nobody has used the connection")
		c, err := a.DialGossip(within(t, 10*time.Second), old.Self().Addr, "b#1")
		require.NoError(t, err)
		defer c.Close()
		require.Equal(t, twin.Self(), c.(*gossipConn).Peer())
	})
}

func TestARestartAfterTheClockWasSetBackIsNotCalledASecondNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addr = "10.0.0.3:7000"
		net, a, _, book := memPair(t)
		a.Handle(ClassCommand, echo)
		logged := &lines{}
		a.log = slog.New(slog.NewTextHandler(logged, nil))
		crashed := mem(t, net, "c", 2, addr, book)
		_, err := ask(within(t, time.Second), crashed, "a", "x")
		require.NoError(t, err)

		net.Isolate(addr)
		require.NoError(t, crashed.Close())
		_ = crashed.cfg.Conn.Close()
		net.Heal()

		restarted := mem(t, net, "c", 1, addr, book)
		_, err = ask(within(t, time.Second), restarted, "a", "y")
		require.ErrorIs(t, err, errStale)
		require.ErrorContains(t, restarted.Namesake(), "clock was set back")
		require.Contains(t, logged.String(), "clock was set back")
		require.NotContains(t, logged.String(), "two nodes have one name")

		time.Sleep(30 * time.Second)
		_, err = ask(within(t, time.Second), restarted, "a", "z")
		require.NoError(t, err)
	})
}
