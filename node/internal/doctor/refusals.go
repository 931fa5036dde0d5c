package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport"
)

const refusalAdvice = "Give all nodes the same secret, certificates and cluster name, " +
	"and restart the one that differs on its data directory. Its log says what differs."

const unknownDifference = "has another secret, certificate or cluster name"

// findRefusals tells the members that do not answer because they are refused from those that are
// dead, by a handshake with their last address. Where that has no answer, the members' word counts.
func (d *Doctor) findRefusals(ctx context.Context, e *examination) {
	silent := slices.DeleteFunc(slices.Clone(e.Members), func(m Member) bool {
		return slices.ContainsFunc(e.views, func(v *nodeView) bool { return v.name == m.Name && v.err == nil })
	})
	slices.SortStableFunc(silent, func(a, b Member) int { return b.Since.Compare(a.Since) })
	ctx, cancel := context.WithTimeout(ctx, handshakeWait)
	defer cancel()
	reasons := make([]string, len(silent))
	var wg sync.WaitGroup
	for i, m := range silent {
		if addr, err := netip.ParseAddrPort(m.Addr); err == nil && (i < maxAsked || m.Votes()) {
			wg.Go(func() { reasons[i] = d.refusalAt(ctx, addr, m.Name) })
		}
	}
	wg.Wait()
	e.refused = map[string]string{}
	reported := e.refusingAddrs()
	for i, m := range silent {
		if reasons[i] != "" || (!m.Up() && slices.Contains(reported, m.Addr)) {
			e.refused[m.Name] = cmp.Or(reasons[i], unknownDifference)
		}
	}
}

// handshakeWait is short, because it is spent in full whenever a member is dead.
const handshakeWait = time.Second

// refusalAt says what differs at addr if the node there refuses this one, or returns "".
func (d *Doctor) refusalAt(ctx context.Context, addr netip.AddrPort, name string) string {
	err := d.wire.Probe(ctx, name) // unlike a dial, it never reuses the connection to an earlier process
	if !errors.Is(err, transport.ErrIdentity) && ctx.Err() == nil {
		// A peer rejects this node's certificate only after the handshake.
		var conn net.Conn
		if conn, err = d.wire.DialGossip(ctx, addr, name); err == nil {
			_ = conn.Close()
		}
	}
	var successor interface{ Met() string } // another member has taken the address
	if !errors.Is(err, transport.ErrIdentity) || errors.As(err, &successor) {
		return ""
	}
	return cmp.Or(d.wire.ExplainRefusal(ctx, addr), unknownDifference)
}

// refusingAddrs returns the addresses at which members have met a refusal.
func (e *examination) refusingAddrs() (addrs []string) {
	for _, v := range e.views {
		addrs = append(addrs, v.Refused...)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// refusedText matches the part of a node's error that is about refusals. The rest takes the nodes for dead.
var refusedText = regexp.MustCompile(node.ErrRefused.Error() + `: the nodes at \[.*?\] have another [\w, ]*\w( \([^()]*\))*`)

// refusal says in a sentence that voters seem to be down only because of a refusal, or returns "".
func (e *examination) refusal() string {
	for _, v := range e.views {
		if text := refusedText.FindString(v.NotReady); text != "" {
			return fmt.Sprintf("%s says: %s.", v.name, text)
		}
	}
	if voters := e.Names(func(m Member) bool { return m.Votes() && e.refused[m.Name] != "" }); len(voters) > 0 {
		return fmt.Sprintf("Of the voters, %s running but refused.", namesAre(voters))
	}
	return ""
}

func (e *examination) checkRefusals() {
	others := e.refusingAddrs()
	for _, m := range e.Members {
		others = slices.DeleteFunc(others, func(addr string) bool { return addr == m.Addr })
		if reason := e.refused[m.Name]; reason != "" {
			e.report(Warning, "refused", refusalAdvice, "The %s %s is refused: a node is running at its address %s, and %s.", m.Role, m.Name, m.Addr, reason)
		}
	}
	if len(others) > 0 && e.refusal() == "" {
		e.report(Note, "refused", "If it belongs to another cluster, check Join. "+refusalAdvice,
			"A node at %s is no member, and %s.", someNames(others), unknownDifference)
	}
}
