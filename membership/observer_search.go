package membership

import (
	"context"
	"iter"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

// A load balancer keeps a source port with one backend, even if that is dead or cut off. So an observer that
// finds no cluster also dials from new ports. That costs a handshake each time, and a thousand clients may lose
// their cluster at once, so all such pauses grow.
const (
	maxHedge = 1500 * time.Millisecond // shorter than a failed dial, so that each search tries one new port

	firstScout = 500 * time.Millisecond
	maxScout   = 2 * time.Second

	// After this many rounds, scout makes its costly calls only in every fourth.
	eagerRounds = 4
)

// jittered returns between 3/4 and 5/4 of d, so that clients do not call together.
func jittered(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }

func someOf(addrs []netip.AddrPort, n int) (some []netip.AddrPort) {
	for _, i := range rand.Perm(len(addrs))[:min(n, len(addrs))] {
		some = append(some, addrs[i])
	}
	return some
}

// candidates are the addresses at which an observer looks for an informant.
type candidates struct {
	seeds     []netip.AddrPort
	members   []netip.AddrPort // that are no seeds
	balancers []netip.AddrPort // the seeds that may be one, because no known member advertises them
}

// candidates looks up the seeds.
func (o *observer) candidates(ctx context.Context) (c candidates) {
	l := o.seeker.list
	own := l.self.Addr
	if o.anyVersion {
		own = netip.AddrPort{}
	}
	seeds, _ := askAll(ctx, o.seeker.sources, own) // SeedError has the problems
	if ctx.Err() != nil {
		return c
	}
	peers := l.Peers()
	if len(seeds) == 0 && len(peers) == 0 {
		o.anyVersion = true
	}
	o.seeker.reportSeeds()
	l.setSeeds(seeds, time.Time{})
	advertised := map[netip.AddrPort]bool{}
	for _, p := range peers {
		advertised[p.Addr] = true
		if p.Addr != l.self.Addr && !slices.Contains(seeds, p.Addr) {
			c.members = append(c.members, p.Addr)
		}
	}
	c.seeds = slices.DeleteFunc(slices.Clone(seeds), func(a netip.AddrPort) bool { return a == l.self.Addr })
	if !o.wire.DialsTCP() { // over TCP, the transport tries new ports itself
		c.balancers = slices.DeleteFunc(slices.Clone(c.seeds), func(a netip.AddrPort) bool { return advertised[a] })
	}
	return c
}

func (c candidates) targets() []netip.AddrPort {
	return append(someOf(c.seeds, maxTries), someOf(c.members, maxJoins)...)
}

// search calls seeds and known members at once, and yields those that answer, the fastest first. While it
// waits for them, it also tries new ports.
func (o *observer) search(ctx context.Context) iter.Seq[informant] {
	return func(yield func(informant) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		c, tasks := o.candidates(ctx), &o.seeker.list.tasks
		targets := c.targets()
		answers, located := make(chan informant, len(targets)), make(chan informant, 1)
		for _, addr := range targets {
			tasks.Go(func() { answers <- o.exchange(addr) })
		}
		for left := len(targets); left > 0; {
			var from informant
			select {
			case from = <-answers:
				left--
			case from = <-located:
			case <-time.After(o.hedge.Peek()):
				o.hedge.Next()
				tasks.Go(func() { offer(located, o.fromNewPort(ctx, c.balancers)) })
			}
			if from.name != "" && !yield(from) {
				return
			}
		}
	}
}

// offer sends an informant that has answered, unless another one is waiting.
func offer(to chan<- informant, from informant) {
	if from.name == "" {
		return
	}
	select {
	case to <- from:
	default:
	}
}

// fromNewPort is exchange with the node to which one of the balancers sends a new port.
func (o *observer) fromNewPort(ctx context.Context, balancers []netip.AddrPort) informant {
	if len(balancers) == 0 {
		return informant{}
	}
	found, err := o.wire.Locate(ctx, balancers[rand.N(len(balancers))])
	// A seed that advertises its own address is being called already.
	if err != nil || !found.Addr.IsValid() || slices.Contains(balancers, found.Addr) {
		return informant{}
	}
	return o.exchange(found.Addr)
}

// scout looks for a member that lists a leader, whenever the present informant lists none, because that one may be
// cut off. It returns that member, or no informant when ctx ends.
func (o *observer) scout(ctx context.Context) informant {
	l := o.seeker.list
	found := make(chan informant, 1)
	pauses, round := wait.Backoff{First: firstScout, Max: maxScout}, 0
	var due <-chan time.Time

	for {
		changed := l.Changed()
		runsConsensus, hasLeader := leadership(l.Peers())
		o.led = o.led || hasLeader
		if hasLeader || !runsConsensus {
			pauses.Reset()
			due, round = nil, 0
		} else if due == nil {
			due = time.After(jittered(pauses.Next()))
		}

		select {
		case <-ctx.Done():
			return informant{}
		case <-changed:
		case from := <-found:
			// The answer may come from an earlier round, and the present informant may list a leader by now.
			if !hasLeader {
				return from
			}
		case <-due:
			due = nil
			round++
			o.askAround(ctx, round, found)
		}
	}
}

// leadership reports whether any living peer runs consensus, and whether one leads.
func leadership(peers []Peer) (runsConsensus, hasLeader bool) {
	for _, p := range peers {
		if p.State.present() {
			runsConsensus, hasLeader = runsConsensus || p.Note.RaftID != 0, hasLeader || p.Note.Leader
		}
	}
	return runsConsensus, hasLeader
}

// askAround starts a round of scout. It leaves out the members that the informant lists as alive, because they share
// its view. An election or a lost quorum therefore adds no calls to the running members' own addresses.
func (o *observer) askAround(ctx context.Context, round int, found chan<- informant) {
	thorough := round <= eagerRounds || round%eagerRounds == 0
	if o.led && !thorough { // most likely the cluster has lost its quorum
		return
	}

	l, c := o.seeker.list, o.candidates(ctx)
	c.seeds, c.members = slices.DeleteFunc(c.seeds, l.at), slices.DeleteFunc(c.members, l.at)
	if !o.led { // a command that is pointed at a node without a leader is meant for that node
		c.members = nil
	}

	consider := func(from informant) {
		if from.name != "" && o.listsLeader(ctx, from) {
			offer(found, from)
		}
	}
	for _, addr := range c.targets() {
		l.tasks.Go(func() { consider(o.exchange(addr)) })
	}

	ports := 0
	switch {
	case o.led: // it knows the members, and needs a new port only if all were replaced
		if round%(2*eagerRounds) == 0 {
			ports = 1
		}
	case round <= eagerRounds:
		ports = 2
	case thorough:
		ports = 1
	}
	for range ports {
		l.tasks.Go(func() { consider(o.fromNewPort(ctx, c.balancers)) })
	}
}

// listsLeader reports whether from is in this node's cluster, and lists a living leader.
func (o *observer) listsLeader(ctx context.Context, from informant) bool {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	b, err := o.wire.Call(ctx, from.name, methodListing, nil)
	if err != nil {
		return false
	}
	members := decodeListing(b)
	return o.inOwnCluster(from.name, members) && slices.ContainsFunc(members, func(e *entry) bool { return e.state.present() && e.meta.note.Leader })
}
