package engine

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/forming"
)

// lineages is what a node knows about where the state of a group comes from. It learns that from the store
// or from its leader, unless it has started the group itself. While its cluster re-forms, it knows two groups.
type lineages struct {
	mu    sync.Mutex // guards known
	known map[forming.Group]datedLineage
}

type datedLineage struct {
	forming.Lineage
	at time.Time // when Age was current
}

func (d datedLineage) current() forming.Lineage {
	if d.Known() {
		d.Age += time.Since(d.at)
	}
	return d.Lineage
}

// maxLineages is the number of groups from which on earlier ones are forgotten.
const maxLineages = 8

// of returns the lineage of g, or zero.
func (l *lineages) of(g forming.Group) forming.Lineage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[g].current()
}

func (l *lineages) merge(g forming.Group, news forming.Lineage) {
	if !news.Known() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known == nil {
		l.known = map[forming.Group]datedLineage{}
	} else if len(l.known) >= maxLineages {
		maps.DeleteFunc(l.known, func(earlier forming.Group, _ datedLineage) bool { return earlier.Epoch < g.Epoch })
	}
	l.known[g] = datedLineage{l.known[g].current().Merge(news), time.Now()}
}

// storeDecidesLineage reports whether the cluster got its first state from a backup store.
func (e *Engine) storeDecidesLineage() bool {
	return e.founder.Genesis().Seeded && e.backupStore.Load() != nil
}

// group returns the group of this node's replica or, without one, of its leader.
func (e *Engine) group() forming.Group {
	g := forming.Group{Cluster: e.client.Genesis()}
	if v := e.replica(); v != nil {
		if epoch, bound := v.Epoch(); bound {
			g.Epoch = epoch
			return g
		}
	}
	term, _, _ := e.hint.Read()
	g.Epoch = forming.EpochOf(term)
	return g
}

// standing describes this node and its group.
func (e *Engine) standing() forming.Standing {
	s := forming.Standing{Name: e.cfg.Name, Group: e.group(), MayVote: !e.cfg.NonVoter, Lease: e.cfg.ReviveAfter}
	if s.Group.Cluster == 0 {
		return s
	}
	s.Lineage = e.lineage.of(s.Group)
	s.Durable = e.cfg.Dir != "" || slices.ContainsFunc(e.voterSeats(), func(seat command.Seat) bool { return seat.Durable })
	led := e.driver.Linked()
	if v := e.member(); v != nil {
		p := v.Position()
		s.HasState, s.Unseeded, s.Leads, led = !p.Unseeded, p.Unseeded, p.Leads, !p.Leaderless
		// The age is kept in memory, and is lost if all nodes restart from their directories.
		s.Lineage.Age = max(s.Lineage.Age, p.Uptime)
	}
	if s.Leads && e.backupStore.Load() == nil { // a rolling restart has removed the store, which then decides nothing
		s.Lineage.Claimed = false
	}
	s.Leaderless = e.rivalry.leaderless(led)
	s.Obstructs = e.cfg.NonVoter && !led && e.isListedOrphan(s.Group.Cluster)
	if beaten := e.rivalry.beaten.Load(); beaten != nil {
		s.Yielded = *beaten
	}
	confirmed := e.rivalry.confirmed.Load()
	s.Unconfirmed = confirmed != nil && time.Since(*confirmed) > forming.ClaimSilence
	if verdict := forming.Verdict(e.rivalry.verdict.Load()); verdict != forming.Stay {
		s.Superseded = verdict == forming.StopGroup
		s.MayVote = s.MayVote && s.Superseded // a node that stops alone speaks for no group
	}
	return s
}

// isListedOrphan reports whether the seeds name this node, and no peer of its cluster that may vote is in reach or
// silent at a listed address. A silent one may be behind a partition, and its address blocks a re-forming anyway.
func (e *Engine) isListedOrphan(cluster uint64) bool {
	seeds := e.cfg.Roster.Seeds()
	if !slices.Contains(seeds, e.cfg.Transport.Self().Addr) {
		return false
	}

	strangers := e.strangers()
	return !slices.ContainsFunc(e.cfg.Roster.Peers(), func(p config.Peer) bool {
		if p.Cluster != cluster || p.NonVoter {
			return false
		}
		replaced := slices.ContainsFunc(strangers, func(s config.Peer) bool { return s.Addr == p.Addr })
		return !p.Dead || (slices.Contains(seeds, p.Addr) && !replaced)
	})
}

// introduction is the standing for a node that may be of another group.
func (e *Engine) introduction() forming.Standing {
	s := e.standing()
	if s.Serves() && !s.Superseded && e.paused() {
		s.MayVote = false // nobody, of any release, is to wait or stop for a group that has paused
	}
	if s.Leads {
		s.LeaderAddr = e.cfg.Transport.Self().Addr.String()
	} else if _, leader, _ := e.hint.Read(); s.Serves() {
		peers := e.cfg.Roster.Peers()
		if i := slices.IndexFunc(peers, func(p config.Peer) bool { return p.Name == leader }); i >= 0 {
			s.LeaderAddr = peers[i].Addr.String()
		}
	}
	return s
}

// Members implements localstate.Replica.
func (s localState) Members() (addrs []string, lease time.Duration) {
	e := s.e
	at := map[uint64]netip.AddrPort{e.founder.Identity().RaftID: e.cfg.Transport.Self().Addr}
	for _, p := range e.cfg.Roster.Peers() {
		at[p.RaftID] = p.Addr
	}
	for _, seat := range e.knownSeats() {
		if addr, known := at[seat.ID]; known {
			addrs = append(addrs, addr.String())
		}
	}
	return addrs, e.longestLease()
}
