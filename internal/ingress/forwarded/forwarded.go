// Package forwarded makes the library's HTTP middleware act once for a request that passes through it
// twice: on the node that the request enters, and on the owner of its shard.
//
// A middleware records a [Step] in the request's context. The node that forwards the request offers
// those steps under a random ticket, which it sends in [Header]. The same middleware on the owner then
// claims its step by a call over the cluster's authenticated transport. The header alone proves
// nothing: each step can be claimed once, only by the owner, and only while the request is open.
package forwarded

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// Header has the ticket, a space, and the escaped name of the node that has issued it.
const Header = "Clatter-Shard-Ticket"

const (
	methodLimit = "forwarded/limit"
	methodOnce  = "forwarded/once"

	maxHeader    = 1024
	claimTimeout = 5 * time.Second
)

// Kind is a kind of middleware, and the method that claims its steps. Package permit lists both.
type Kind string

// The kinds.
const (
	Limit Kind = methodLimit // the first node has taken a token, so the owner takes none
	Once  Kind = methodOnce  // the first node releases the idempotency key, so that the owner can lock it
)

var errNotOffered = errors.New("no open request offers that step")

// Step is what a middleware has done for a request.
type Step struct {
	Kind    Kind
	Name    string                      // of the limiter or the key
	OnClaim func(context.Context) error // may be nil
}

type stepsKey struct{}

func stepsOf(ctx context.Context) []Step {
	steps, _ := ctx.Value(stepsKey{}).([]Step)
	return steps
}

// WithStep adds a step to the context of a request.
func WithStep(ctx context.Context, s Step) context.Context {
	return context.WithValue(ctx, stepsKey{}, append(slices.Clip(stepsOf(ctx)), s))
}

// Peers carries calls between the nodes of a cluster.
type Peers interface {
	lag.Source
	Self() string
	Call(ctx context.Context, to, method string, req []byte) ([]byte, error)
	Answer(method string, h func(ctx context.Context, from string, boot uint64, req []byte) ([]byte, error))
}

// Table has the requests that a node is forwarding. A nil Table offers and claims nothing.
type Table struct {
	peers   Peers
	client  bool // owners cannot dial this node
	enabled atomic.Bool

	mu     sync.Mutex
	offers map[offer][]Step // those that have not been claimed
}

type offer struct{ ticket, owner string }

// NewTable returns a Table that answers the claims of peers. client says that the node only dials.
func NewTable(peers Peers, client bool) *Table {
	t := &Table{peers: peers, client: client, offers: map[offer][]Step{}}
	for _, kind := range []Kind{Limit, Once} {
		peers.Answer(string(kind), func(ctx context.Context, from string, _ uint64, req []byte) ([]byte, error) {
			step, err := t.take(kind, from, req)
			if err == nil && step.OnClaim != nil {
				err = step.OnClaim(ctx)
			}
			return nil, err
		})
	}
	return t
}

// Enable is called when the node opens a shard group. Until then its middleware ignores [Header], and records no
// steps. t may be nil.
func (t *Table) Enable() {
	if t != nil {
		t.enabled.Store(true)
	}
}

// IfEnabled returns t after Enable, and otherwise nil. t may be nil.
func (t *Table) IfEnabled() *Table {
	if t != nil && t.enabled.Load() {
		return t
	}
	return nil
}

// Offer lets owner claim the steps in ctx until withdraw is called. header is "" if there are none.
func (t *Table) Offer(ctx context.Context, owner string) (header string, withdraw func()) {
	steps := stepsOf(ctx)
	if t == nil || len(steps) == 0 {
		return "", func() {}
	}
	if t.client {
		// The owner can claim only over a connection that this node has opened. An empty claim opens one, and fails.
		dial, cancel := context.WithTimeout(ctx, lag.Stretch(t.peers, claimTimeout))
		_, _ = t.peers.Call(dial, owner, string(steps[0].Kind), nil)
		cancel()
	}
	o := offer{rand.Text(), owner}
	t.mu.Lock()
	t.offers[o] = slices.Clone(steps)
	t.mu.Unlock()
	return o.ticket + " " + url.PathEscape(t.peers.Self()), func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.offers, o)
	}
}

// Claim reports whether another node has forwarded r, and confirms that it has made the step.
func (t *Table) Claim(r *http.Request, kind Kind, name string) bool {
	header := r.Header.Get(Header)
	ticket, escaped, _ := strings.Cut(header, " ")
	node, err := url.PathUnescape(escaped)
	if t == nil || err != nil || node == "" || len(header) > maxHeader {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), lag.Stretch(t.peers, claimTimeout))
	defer cancel()
	_, err = t.peers.Call(ctx, node, string(kind), append(binary.AppendUvarint(nil, uint64(len(name))), name+ticket...))
	return err == nil
}

// take removes the step that a request of Claim asks for.
func (t *Table) take(kind Kind, from string, req []byte) (Step, error) {
	size, n := binary.Uvarint(req)
	if n <= 0 || size > uint64(len(req)-n) {
		return Step{}, errNotOffered
	}
	name, o := string(req[n:][:size]), offer{string(req[n:][size:]), from}
	t.mu.Lock()
	defer t.mu.Unlock()
	steps := t.offers[o]
	i := slices.IndexFunc(steps, func(s Step) bool { return s.Kind == kind && s.Name == name })
	if i < 0 {
		return Step{}, errNotOffered
	}
	step := steps[i]
	t.offers[o] = slices.Delete(steps, i, i+1)
	return step, nil
}
