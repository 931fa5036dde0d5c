package sim

import (
	"io"
	"log"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/command"
)

// script is a cluster of three nodes in which nothing breaks by itself: a test breaks
// what its rule speaks of. All clocks run at the same rate unless it says so.
type script struct{ *world }

// play requires a script to pass without a mutant and to fail with each of the given ones. Some mutants
// also need luck, so several seeds are tried. The seed that fails must pass without the mutant.
func play(t *testing.T, clients int, act func(s *script), broken ...mutant) {
	try := func(m mutant, seed uint64) error {
		return stage(t, Config{Seed: seed, mutant: m, nodes: 3, people: clients}, act)
	}
	require.NoError(t, try(sound, 0))
	for _, m := range broken {
		var err error
		seed := uint64(0)
		for err = try(m, seed); err == nil && seed < 16; err = try(m, seed) {
			seed++
		}
		require.Error(t, err, "with the mutant: %s", mutantNames[m])
		t.Logf("%s: %v", mutantNames[m], err)
		require.NoError(t, try(sound, seed))
	}
}

// stage runs a script once all its clients have a session.
func stage(t *testing.T, cfg Config, act func(s *script)) error {
	cryptotest.SetGlobalRandom(t, 1)
	cfg.quiet = true
	cfg.Logger = replica.NewLogger(nil, &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	s := &script{newWorld(cfg)}
	s.tick, s.faults.ttl = 20*millisecond, 2*second
	for _, n := range s.nodes {
		n.clock.rate = 1000
	}
	for _, c := range s.clients {
		c.clock.rate, c.manual = 1000, true
	}
	s.wait("the sessions", func() bool {
		for _, c := range s.clients {
			if !c.valid() {
				return false
			}
		}
		return s.leader() != nil
	})
	act(s)
	return s.err
}

// wait lets events happen until ok, or fails the script after a minute.
func (s *script) wait(what string, ok func() bool) { s.waitFor(60*second, what, ok) }

func (s *script) waitFor(d uint64, what string, ok func() bool) {
	deadline := s.now + d
	for s.err == nil && !ok() {
		if s.now > deadline {
			s.fail("%s did not come within %d ms", what, d/millisecond)
		}
		s.step()
	}
}

// pass lets a time go by.
func (s *script) pass(d uint64) {
	deadline := s.now + d
	for s.err == nil && s.now < deadline {
		s.step()
	}
}

func (s *script) need(ok bool, format string, args ...any) {
	if !ok {
		s.fail(format, args...)
	}
}

// leader returns the node that serves in the highest term.
func (s *script) leader() (best *node) {
	for _, n := range s.nodes {
		if n.up() && !n.frozen && !n.quiet && n.rep.Serving() && (best == nil || n.rep.Term() > best.rep.Term()) {
			best = n
		}
	}
	return best
}

// others returns the nodes that are not n.
func (s *script) others(n *node) (all []*node) {
	for _, o := range s.nodes {
		if o != n {
			all = append(all, o)
		}
	}
	return all
}

// elect makes another node lead.
func (s *script) elect() {
	old := s.leader()
	next := s.nodes[(old.at+1)%len(s.nodes)]
	s.wait("another leader", func() bool {
		if now := s.leader(); now != nil && now != old {
			return true
		}
		if old.rep.Serving() {
			old.rep.Transfer(next.id)
			old.wake()
		}
		return false
	})
}

// hold gives a client a lock.
func (s *script) hold(c *client, name string) *hold {
	h := s.line(c, name)
	s.wait("a grant of "+name, func() bool { return h.token != 0 })
	return h
}

// line makes a client ask for a lock.
func (s *script) line(c *client, name string) *hold {
	return s.request(c, &command.Acquire{Space: command.SpaceLock, Name: name})
}

func (s *script) request(c *client, m *command.Acquire) *hold {
	h := c.enter(m)
	s.waitFor(5*second, "a place in line", func() bool { return s.committed(c, h) || s.net.rule != nil })
	return h
}

// committed reports whether the Acquire of a hold was applied.
func (s *script) committed(c *client, h *hold) bool {
	_, ok := s.check.answers[commandID{c.session.id, h.seq}]
	return ok
}

// renewal waits until a client has just had the answer to a renewal.
func (s *script) renewal(c *client) {
	sent := c.session.sent
	s.wait("a renewal", func() bool { return c.session.sent != sent })
}

// put writes a key, whatever it was, and tells when that is answered.
func (c *client) put(key, value string, done func()) *call {
	m := &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: key, Value: []byte(value)}}}
	return c.do(command.OpTxn, m, func(r command.Result) {
		if r.Code != command.OK {
			c.w.fail("a write of %q is refused: %+v", key, r)
		}
		done()
	})
}

// values lists what a key has ever been.
func (s *script) values(key string) (all []string) {
	for _, e := range s.check.history {
		var c command.Change
		if e.Kind == command.EventPut && e.Name == key && command.Decode(e.Body, &c) == nil {
			all = append(all, string(c.Entry.Value))
		}
	}
	return all
}

// count is the counter, as the log has it.
func (s *script) count() uint64 {
	return s.check.machine.Query(&command.Query{Kind: command.QueryCounter, Name: "n"}).N
}

// holder says who has a lock, as the log has it.
func (s *script) holder(name string) command.SessionID {
	var info command.LockInfo
	r := s.check.machine.Query(&command.Query{Kind: command.QueryLock, Space: command.SpaceLock, Name: name})
	if r.Code != command.OK || command.Decode(r.Body, &info) != nil || len(info.Holders) == 0 {
		return 0
	}
	return info.Holders[0].Hold.Session
}
