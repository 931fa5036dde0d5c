package workqueue

import (
	"context"
	"maps"
	"slices"
	"time"
)

// answer registers what other nodes may call.
func (e *Engine) answer() {
	e.volatiles.answer()
	e.durables.answer()
	e.env.peers.Answer(methodRow, e.onRow)
	e.env.peers.Gossip(
		func() []byte { return hints(e.thieves()) },
		func(from string, raw []byte) { hinted(e.thieves(), from, raw) },
	)
	e.env.run(e.watchPeers)
}

// callPeer calls a method of another node, and waits so long at most.
func callPeer(ctx context.Context, peers Peers, wait time.Duration, to, method string, req, answer message) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	raw, err := peers.Call(ctx, to, method, pack(req))
	if err != nil {
		return err
	}
	return unpack(raw, answer)
}

// watchPeers tells every queue what became of other nodes.
func (e *Engine) watchPeers() {
	again := time.NewTimer(lookAgain)
	defer again.Stop()
	for {
		// Taken before the list, so that no change is missed between two rounds.
		changed := e.env.peers.Changed()
		peers := map[string]Peer{}
		for _, p := range e.env.peers.List() {
			peers[p.Name] = p
		}
		e.volatiles.purge(peers)
		e.durables.purge(peers)
		wait := lookAgain
		for _, t := range e.thieves() {
			wait = min(wait, t.quarry.judgeAll(peers, time.Now()), t.judgeAll(peers, time.Now()))
		}
		again.Reset(wait)
		select {
		case <-changed:
		case <-again.C:
		case <-e.env.ctx.Done():
			return
		}
	}
}

// lookAgain is how long until nodes are judged again although membership has not changed.
const lookAgain = time.Minute

// judgeAll takes back the tasks of thieves that are gone, and returns how long until it is due again.
func (v *volatile) judgeAll(peers map[string]Peer, now time.Time) time.Duration {
	v.forget()
	wait := lookAgain
	v.mu.Lock()
	lanes := slices.Collect(maps.Values(v.lanes))
	v.mu.Unlock()
	for _, l := range lanes {
		p, known := peers[l.peer]
		wait = min(wait, v.judge(l, p, known, now))
	}
	return wait
}

// judgeAll is told what became of the victims, and returns how long until it is due again.
func (t *thief) judgeAll(peers map[string]Peer, now time.Time) time.Duration {
	wait := lookAgain
	t.mu.Lock()
	origins := slices.Collect(maps.Values(t.origins))
	t.mu.Unlock()
	for _, o := range origins {
		p, known := peers[o.name]
		wait = min(wait, t.judge(o, p, known, now))
	}
	return wait
}
