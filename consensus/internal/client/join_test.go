package client

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
)

// ledger stands for the books of a session: it numbers commands, and records how each has ended.
type ledger struct {
	last  uint64
	ended map[uint64]string
}

type ledgerSigner struct {
	*ledger
	seq uint64
}

func (s *ledgerSigner) Sign() (seq, floor uint64, done []uint64) {
	s.last++
	s.seq = s.last
	return s.seq, 0, nil
}

func (s *ledgerSigner) Answered(command.Result)  { s.ended[s.seq] = "answered" }
func (s *ledgerSigner) Share() flow.SharedSigner { return &ledgerSigner{ledger: s.ledger} }

func (s *ledgerSigner) Unanswered(mayRetry bool) {
	s.ended[s.seq] = map[bool]string{true: "kept", false: "given up"}[mayRetry]
}

// queueing is a link that writes its calls only when a test says so.
type queueing struct {
	tape
	queued []*call
}

func (q *queueing) take(calls ...*call) { q.queued = append(q.queued, calls...) }

// crowd is a client with enough writes in flight to join the next ones.
type crowd struct {
	*Client
	t     *testing.T
	link  *queueing
	books *ledger
}

// writer is one caller.
type writer struct {
	cancel context.CancelFunc
	ended  bool
	res    command.Result
	err    error
}

// sent is a command that the link has written. keys has "-" for an omitted part, and brackets around a batch.
type sent struct {
	id, seq uint64
	keys    string
}

func crowded(t *testing.T, test func(t *testing.T, c *crowd)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		client, d := New(t.Context(), &config.Config{}, protocol.NewLeaderHint(), leaderless{})
		d.Open()
		defer d.Close()

		c := &crowd{Client: client, t: t, link: new(queueing), books: &ledger{ended: map[uint64]string{}}}
		c.up(c.link)
		for range joinFrom - 1 {
			c.put("first")
		}
		require.Len(t, c.write(), joinFrom-1, "a few writes go alone")
		test(t, c)
	})
}

func putOf(key string, size int) command.Cmd {
	cmd := command.NewCmd(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key, Value: make([]byte, size)}}})
	cmd.Session = 1
	return cmd
}

func (c *crowd) run(call func(context.Context) (command.Result, error)) *writer {
	ctx, cancel := context.WithCancel(c.t.Context())
	w := &writer{cancel: cancel}
	go func() {
		w.res, w.err = call(ctx)
		w.ended = true
	}()
	synctest.Wait()
	return w
}

func (c *crowd) do(cmd command.Cmd) *writer {
	return c.run(func(ctx context.Context) (command.Result, error) {
		return c.Do(ctx, cmd, &ledgerSigner{ledger: c.books})
	})
}

func (c *crowd) put(key string) *writer { return c.do(putOf(key, 1)) }

func (c *crowd) askAgain(w *writer) *writer {
	return c.run(func(ctx context.Context) (command.Result, error) { return consensus.Retry[command.Result](ctx, w.err) })
}

func (w *writer) giveUp() error {
	w.cancel()
	synctest.Wait()
	return w.err
}

// flush does the work of runJoining.
func (c *crowd) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sendGathered(c.link)
}

// write flushes, and writes what the link has. It leaves out the writes that make the crowd, if they are resent.
func (c *crowd) write() (all []sent) {
	c.flush()
	queued := c.link.queued
	c.link.queued = nil
	for _, k := range queued {
		if !k.leave() {
			c.settle(c.link, []protocol.Reply{{ID: k.id, Verdict: protocol.NotTaken}})
			continue
		}

		var cmd command.Cmd
		require.NoError(c.t, cmd.Decode(k.cmd))
		if keys := c.keysOf(&cmd); keys != "first" || !k.unsure {
			all = append(all, sent{k.id, cmd.Seq, keys})
		}
	}
	return all
}

func (c *crowd) keysOf(cmd *command.Cmd) string {
	var txn command.Txn
	var batch command.Batch
	switch {
	case cmd.Op == command.OpTxn && len(cmd.Body) == 0:
		return "-"
	case cmd.Op == command.OpTxn:
		require.NoError(c.t, command.Decode(cmd.Body, &txn))
		return txn.Ops[0].Key
	case cmd.Op != command.OpTxnBatch:
		return cmd.Op.Name()
	}

	require.NoError(c.t, command.Decode(cmd.Body, &batch))
	var keys []string
	for _, p := range batch.Parts {
		keys = append(keys, c.keysOf(new(p.Cmd(cmd))))
	}
	return fmt.Sprint(keys)
}

// expect writes, and checks what the commands contain.
func (c *crowd) expect(want string) []sent {
	c.t.Helper()
	all := c.write()
	var keys []string
	for _, s := range all {
		keys = append(keys, s.keys)
	}
	require.Equal(c.t, want, strings.Join(keys, " "))
	return all
}

func (c *crowd) reply(to sent, verdict protocol.Verdict, res command.Result) {
	if c.settle(c.link, []protocol.Reply{{ID: to.id, Verdict: verdict, Result: res}}) {
		defer c.again(c.link)
	}
	synctest.Wait()
}

func (c *crowd) answer(to sent, results ...command.Result) {
	c.reply(to, protocol.Answered, command.Result{Body: command.Encode(&command.BatchAnswer{Results: results})})
}

func (c *crowd) relink() {
	c.down(c.link)
	c.link = new(queueing)
	c.up(c.link)
}

// requireIdle checks that nothing but the crowd itself takes room or is remembered.
func (c *crowd) requireIdle() {
	c.t.Helper()
	require.Equal(c.t, joinFrom-1, c.gates.Gate(flow.Writes).Parcels())
	require.Len(c.t, c.calls, joinFrom-1)
	require.Empty(c.t, c.abandoned)
	require.Empty(c.t, c.attempts)
}

func atRev(r command.Rev) command.Result { return command.Result{Rev: r, Body: []byte{}} }

func (w *writer) requireRev(t *testing.T, want command.Rev) {
	t.Helper()
	require.True(t, w.ended)
	require.NoError(t, w.err)
	require.Equal(t, want, w.res.Rev)
}

func TestWhichWritesShareACommand(t *testing.T) {
	with := func(change func(*command.Cmd)) command.Cmd {
		cmd := putOf("x", 1)
		change(&cmd)
		return cmd
	}
	swap := command.NewCmd(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "x", WantOld: true}}})
	swap.Session = 1

	for name, row := range map[string]struct {
		between command.Cmd
		want    string
	}{
		"a once key":       {with(func(c *command.Cmd) { c.Once.Key = "k" }), "[a b x c d]"},
		"another session":  {with(func(c *command.Cmd) { c.Session = 2 }), "[a b] x [c d]"},
		"another headroom": {with(func(c *command.Cmd) { c.Headroom = command.WorkHeadroom }), "[a b] x [c d]"},
		"a large value":    {putOf("x", 8<<10), "[a b] x [c d]"},
		"a large answer":   {swap, "[a b] x [c d]"},
		"a release":        {release(1, 7), "[a b] release [c d]"},
	} {
		t.Run(name, func(t *testing.T) {
			crowded(t, func(_ *testing.T, c *crowd) {
				for _, cmd := range []command.Cmd{putOf("a", 1), putOf("b", 1), row.between, putOf("c", 1), putOf("d", 1)} {
					c.do(cmd)
				}
				c.expect(row.want)
			})
		})
	}
}

func TestASharedCommandIsLimitedInPartsAndBytes(t *testing.T) {
	for size, most := range map[int]int{1: command.MaxParts, 3000: sharedBytes/3000 + 1} {
		crowded(t, func(_ *testing.T, c *crowd) {
			for range most + 2 {
				c.do(putOf("k", size))
			}
			c.expect("[k" + strings.Repeat(" k", most-1) + "] [k k]")
		})
	}
}

func TestEachPartGetsItsOwnResult(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		a, denied, full, omitted := c.put("a"), c.put("denied"), c.put("full"), c.put("omitted")
		batch := c.expect("[a denied full omitted]")[0]
		text := outcome.DeniedText(&consensus.DeniedError{Node: "n", Action: "write", Kind: "key", Name: "denied"})
		c.answer(batch, atRev(5), command.Result{Code: command.Invalid, Body: []byte(text)}, command.Result{Code: command.Full}, command.OmittedResult())

		a.requireRev(t, 5)
		require.ErrorIs(t, denied.err, consensus.ErrDenied)
		require.Equal(t, command.Full, full.res.Code)
		require.Equal(t, "answered", c.books.ended[batch.seq])

		c.reply(c.expect("omitted")[0], protocol.Answered, atRev(6))
		omitted.requireRev(t, 6)
		c.requireIdle()
	})
}

func TestThePartsOfARefusedCommandGoAlone(t *testing.T) {
	for _, code := range []command.Code{command.WindowFull, command.Stale, command.NoSession, command.Invalid} {
		crowded(t, func(t *testing.T, c *crowd) {
			c.put("a")
			c.put("b")
			batch := c.expect("[a b]")[0]
			c.reply(batch, protocol.Answered, command.Result{Code: code})

			var keys []string
			for _, s := range c.write() {
				keys = append(keys, s.keys)
			}
			require.ElementsMatch(t, []string{"a", "b"}, keys)
			require.Contains(t, []string{"answered", "given up"}, c.books.ended[batch.seq])
		})
	}
}

func TestAPartThatMayBeAppliedIsNotRepeatedUnderAnotherSequence(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		a := c.put("a")
		c.put("b")
		c.expect("[a b]")
		c.relink()
		c.reply(c.expect("[a b]")[0], protocol.Answered, command.Result{Code: command.NoSession})

		require.ErrorIs(t, a.err, consensus.ErrOutcomeLost)
		c.expect("")
	})
}

func TestAWriteThatIsGivenUpBeforeItIsWrittenIsLeftOut(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		gathered, queued, stays := c.put("gathered"), c.put("queued"), c.put("stays")
		require.ErrorIs(t, gathered.giveUp(), consensus.ErrNoQuorum)
		c.flush()
		require.ErrorIs(t, queued.giveUp(), consensus.ErrNoQuorum)

		c.answer(c.expect("[- stays]")[0], command.OmittedResult(), atRev(5))
		stays.requireRev(t, 5)
		c.requireIdle()
	})
}

func TestACommandThatAllCallersHaveLeftIsSkippedAndSettled(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		a, b := c.put("a"), c.put("b")
		c.flush()
		require.ErrorIs(t, a.giveUp(), consensus.ErrNoQuorum)
		require.Empty(t, c.books.ended[c.books.last])
		require.ErrorIs(t, b.giveUp(), consensus.ErrNoQuorum)

		c.expect("")
		require.Equal(t, "given up", c.books.ended[c.books.last])
		c.requireIdle()
	})
}

func TestACallerThatLeavesCostsTheOthersNothingAndCanAskLater(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		leaves, stays := c.put("leaves"), c.put("stays")
		batch := c.expect("[leaves stays]")[0]
		require.ErrorIs(t, leaves.giveUp(), consensus.ErrUnknown)
		require.False(t, stays.ended)
		require.True(t, c.precedence().Precedes(c.last+1, &flow.Subject{}), "no release may overtake it")

		c.answer(batch, atRev(5), atRev(6))
		stays.requireRev(t, 6)
		c.askAgain(leaves).requireRev(t, 5)
		c.expect("")
		c.requireIdle()
	})
}

func TestAnAbandonedPartIsSentAgainOnlyByItsRetry(t *testing.T) {
	for name, lose := range map[string]func(*crowd, sent){
		"lost link": func(c *crowd, _ sent) { c.relink() },
		"refusal":   func(c *crowd, s sent) { c.reply(s, protocol.Uncertain, command.Result{}) },
	} {
		for _, applied := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", applied ", applied), func(t *testing.T) {
				crowded(t, func(t *testing.T, c *crowd) {
					leaves, stays := c.put("leaves"), c.put("stays")
					first := c.expect("[leaves stays]")[0]
					require.ErrorIs(t, leaves.giveUp(), consensus.ErrUnknown)
					lose(c, first)
					second := c.expect("[- stays]")[0]
					require.Equal(t, first.seq, second.seq)

					c.answer(second, map[bool]command.Result{true: atRev(5), false: command.OmittedResult()}[applied], atRev(6))
					stays.requireRev(t, 6)
					one, two := c.askAgain(leaves), c.askAgain(leaves)
					if !applied {
						copies := c.expect("[leaves] [leaves]")
						require.Equal(t, [2]uint64{first.seq + 1, first.seq + 1}, [2]uint64{copies[0].seq, copies[1].seq})
						c.answer(copies[0], atRev(5))
						c.reply(copies[1], protocol.Answered, command.Result{Code: command.Stale})
					}
					one.requireRev(t, 5)
					two.requireRev(t, 5)
					c.requireIdle()
				})
			})
		}
	}
}

func TestTheRetryOfOnePartKeepsTheResultsOfTheOthers(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		a, b := c.put("a"), c.put("b")
		first := c.expect("[a b]")[0]
		require.ErrorIs(t, a.giveUp(), consensus.ErrUnknown)
		require.ErrorIs(t, b.giveUp(), consensus.ErrUnknown)
		require.Equal(t, "kept", c.books.ended[first.seq])
		c.relink()
		c.expect("")

		retry := c.askAgain(b)
		second := c.expect("[- b]")[0]
		require.Equal(t, first.seq, second.seq)
		c.answer(second, atRev(5), atRev(6))
		retry.requireRev(t, 6)
		c.askAgain(a).requireRev(t, 5)
		require.Equal(t, "answered", c.books.ended[first.seq])
		c.requireIdle()
	})
}

func TestAPartThatWaitsInTheGateGetsTheResultOfAnotherCopy(t *testing.T) {
	crowded(t, func(t *testing.T, c *crowd) {
		a, b := c.put("a"), c.put("b")
		c.expect("[a b]")
		c.relink()
		held := c.gathered[1] // as if the new link's window had ended between the two
		c.gathered = c.gathered[:1]
		c.dropRoom(held, c.now())

		c.answer(c.expect("[a -]")[0], atRev(5), atRev(6))
		a.requireRev(t, 5)
		b.requireRev(t, 6)
		c.requireIdle()
	})
}
