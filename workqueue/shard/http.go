package shard

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/ingress/forwarded"
)

// forwardedHeader marks a forwarded request. Its value is the revision of the plan that routed it.
// A client that sets it can only get its own request refused.
const forwardedHeader = "Clatter-Shard-Forwarded"

// Handler serves each request on the node that owns its key. There it calls next, while the shard's
// function is running: [FromContext] gives the shard, the request's context ends with the function's,
// and the next owner waits for the request. Use the Group on which Run is called. Other nodes forward
// the request to the owner's Config.Addr, where the same route must be served. key must not consume the body.
//
// Bodies stream in both directions, with their trailers, so WebSockets, server-sent events and gRPC work. For gRPC
// without TLS, enable unencrypted HTTP/2 in http.Server.Protocols on every node, and in a Config.Transport of your own.
//
// Middleware around the Handler runs on both nodes, so put middleware that must act once around next. The owner's
// response headers replace those of the first node. Cookies, and lines of Vary, Link, Via and Server-Timing, that
// only the first node has set are kept. Give a middleware's ResponseWriter an Unwrap method, or each read and write
// of the handler takes a goroutine and a copy.
//
// limit.Handler and once.Handler act once even around the Handler. The owner asks the first node about them, so that
// a client cannot skip them by setting a header, and each therefore adds a round trip. If the first node does not
// answer within 5 s, the request takes a second token or gets 409. limit.Handler passes on a copy of the request, so
// middleware outside it sees no path values or Form.
//
// A forwarded request is never forwarded again. During a move it waits up to 5 s at the next owner,
// or up to 35 s while earlier requests are finishing.
// The status is 400 for an empty key, 404 if the cluster has no such shard, 503 if no owner has handled the request,
// and 502 if forwarding failed or the request was interrupted, in which case the owner may have handled it.
// A forwarded request is cancelled 5 s after its node has left the group or lost its lease.
//
// A hand-over gives running requests up to 30 s before it ends the function's context, or less if the node's
// Leave runs out of time. It waits only 4 s for one read or write and for a flushed response of unknown
// length, and 1 s for a hijacked connection and for server-sent events.
//
// A request is interrupted if the function's context ends before next has returned. 250 ms later its reads
// and writes fail, and a hijacked connection is closed. Its response is delivered only if the status is 204
// or at least 300, or if it has reached its Content-Length. Otherwise the client gets 502, or a broken connection.
func (g *Group) Handler(key func(*http.Request) string, next http.Handler) http.Handler {
	h := &router{group: g, key: key, next: next, transport: g.cfg.Transport}
	if h.transport == nil {
		h.transport = newDefaultTransport()
	}
	return h
}

type router struct {
	group     *Group
	key       func(*http.Request) string
	next      http.Handler
	transport http.RoundTripper
}

func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.key == nil || h.next == nil {
		http.Error(w, "an argument of the shard group's Handler is nil", http.StatusInternalServerError)
		return
	}
	if r.Method == "PRI" { // see defaultTransport.probe
		http.Error(w, "this server does not accept HTTP/2 without TLS", http.StatusHTTPVersionNotSupported)
		return
	}
	key := h.key(r)
	if key == "" {
		http.Error(w, "the request has no shard key", http.StatusBadRequest)
		return
	}
	switch to, err := h.route(r, key); {
	case errors.Is(err, ErrNotFound) && !errors.Is(err, errNoGroup):
		http.Error(w, "no such shard", http.StatusNotFound)
	case err != nil:
		h.warn(r, "cannot route a request to the owner of its shard", err)
		unavailable(w)
	case to.local != nil:
		to.local.serve(w, withoutForwardingHeaders(r), h.next)
	default:
		h.forward(w, r, to)
	}
}

// warn logs the failure of a request, unless its client has disconnected, which says nothing about the owner.
func (h *router) warn(r *http.Request, msg string, err error) {
	if !errors.Is(r.Context().Err(), context.Canceled) {
		h.group.warn(msg, err)
	}
}

// withoutForwardingHeaders returns the request for next. The first node has not run the middleware inside
// next, and a group to which next passes the request on must be free to forward it.
func withoutForwardingHeaders(r *http.Request) *http.Request {
	if r.Header.Get(forwardedHeader) == "" && r.Header.Get(forwarded.Header) == "" {
		return r
	}
	r = r.WithContext(r.Context())
	r.Header = maps.Clone(r.Header)
	r.Header.Del(forwardedHeader)
	r.Header.Del(forwarded.Header)
	return r
}

// unavailable answers a request that no owner has handled.
func unavailable(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, "the owner of the shard is unavailable", http.StatusServiceUnavailable)
}

// destination is the exchange that a function on this node has admitted, or another node.
type destination struct {
	local  *exchange
	remote *url.URL
	node   string
	joined kv.Rev // tells the node from a later one of that name
	rev    kv.Rev
}

// route finds the destination of a request. It keeps trying while an earlier owner may be draining the shard.
func (h *router) route(r *http.Request, key string) (destination, error) {
	for began := time.Now(); ; {
		draining := false
		to, err := h.awaitOwner(r, key, func(s *state) { draining = draining || s.isDraining() })
		if !draining || !errors.Is(err, ErrNoOwner) || time.Since(began) >= requestWait+ownerWait {
			return to, err
		}
	}
}

// awaitOwner looks for the destination until the group's patience ends. It calls waiting with each view that has none.
func (h *router) awaitOwner(r *http.Request, key string, waiting func(*state)) (destination, error) {
	g, mark := h.group, r.Header.Get(forwardedHeader)
	routedAt, _ := strconv.ParseUint(mark, 10, 64)
	ctx, cancel := context.WithTimeoutCause(r.Context(), g.patience(), ErrNoOwner)
	defer cancel()

	for {
		s := g.view()
		shard := g.shardOf(s, key)
		var started <-chan struct{}
		if w := g.worker.Load(); w != nil {
			// Subscribe before looking, so that a call that starts in between is not missed.
			started = w.started.next()
			if c := w.callOf(shard); c != nil && c.shard.Owns(key) {
				if x := c.admit(); x != nil {
					return destination{local: x}, nil
				}
			}
		}

		switch owner, err := g.ownerIn(s, shard); {
		case s.rev < kv.Rev(routedAt): // the sender knows more
		case s.err != nil:
			return destination{}, s.err
		case err != nil:
			if err := g.confirmAbsent(ctx, s, shard); err != nil {
				return destination{}, err
			}
		case owner.Node == "" || owner.Local:
		// A request is forwarded only once, so that nodes with different views cannot pass it in a circle.
		case mark != "":
			return destination{}, ErrMoved
		default:
			remote, err := parseAddr(owner.Addr)
			return destination{remote: remote, node: owner.Node, joined: s.members[owner.Node].joined, rev: max(s.specRev, s.pages[pageOf(shard)].rev)}, err
		}

		waiting(s)
		select {
		case <-s.replaced:
		case <-started:
		case <-ctx.Done():
			return destination{}, context.Cause(ctx)
		}
	}
}

func (w *worker) callOf(shard string) *call {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.runners[pageOf(shard)][shard]; r != nil {
		return r.call.Load()
	}
	return nil
}

// call is one call of a shard's function, with the requests that are served during it.
type call struct {
	ctx    context.Context
	cutOff context.Context // ends interruptWait after ctx
	shard  *Shard
	idle   chan struct{} // closed when the call is closed and has no requests

	mu       sync.Mutex
	closed   bool
	requests map[*exchange]struct{}
}

func newCall(ctx context.Context, s *Shard) *call {
	cutOff, cut := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { time.AfterFunc(interruptWait, cut) })
	return &call{ctx: ctx, cutOff: cutOff, shard: s, idle: make(chan struct{}), requests: map[*exchange]struct{}{}}
}

// admit returns nil if no request may be served. Otherwise [exchange.serve] must follow.
func (c *call) admit() *exchange {
	if c.ctx.Err() != nil || !c.shard.hold.Valid() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	x := &exchange{call: c}
	c.requests[x] = struct{}{}
	return x
}

func (c *call) release(x *exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.requests, x)
	if c.closed && len(c.requests) == 0 {
		close(c.idle)
	}
}

func (c *call) hasRequest(matches func(*exchange) bool) bool {
	c.mu.Lock()
	all := slices.Collect(maps.Keys(c.requests))
	c.mu.Unlock()
	return slices.ContainsFunc(all, matches)
}

func (c *call) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

// close admits no more requests, and returns c.idle.
func (c *call) close() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed && len(c.requests) == 0 {
		close(c.idle)
	}
	c.closed = true
	return c.idle
}
