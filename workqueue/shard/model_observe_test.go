package shard_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// observed is what the model's functions, handlers and clients have seen. Moments are values of clock.
type observed struct {
	clock    int
	calls    map[int]*modelCall  // by the moment of their start
	busy     map[*modelCall]bool // the functions and handlers that have not returned
	fences   map[string]fenced   // by key
	stored   map[string]int      // by shard: the latest call whose checkpoint was acknowledged
	added    map[string]int      // by shard: when Add last succeeded
	erasures []*erasure
	handled  map[string]bool // by the ID of a request
	waiting  int             // clients
}

func newObserved() observed {
	return observed{
		calls: map[int]*modelCall{}, busy: map[*modelCall]bool{}, fences: map[string]fenced{},
		stored: map[string]int{}, added: map[string]int{}, handled: map[string]bool{},
	}
}

func (o *observed) tick() int {
	o.clock++
	return o.clock
}

type modelCall struct {
	*shard.Shard
	ctx     context.Context
	process *process
	request bool // it is a handler, and not the function
	start   int
	delay   time.Duration // of its return after ctx has ended
}

func (c *modelCall) live() bool { return c.ctx.Err() == nil && !c.process.dead }

func (c *modelCall) String() string {
	return fmt.Sprintf("shard %s of %d on n%d with token %d", c.Name(), c.Count(), c.process.node, c.Token())
}

type fenced struct {
	token lock.Token
	owner *shard.Shard
}

// erasure is a Remove of a shard, or a restore. One that failed may take effect at any later time.
type erasure struct {
	shard      string
	begin, end int
}

const everyShard = ""

func (m *model) erase(name string, do func() bool) {
	e := &erasure{shard: name, end: math.MaxInt}
	m.locked(func() { e.begin, m.erasures = m.tick(), append(m.erasures, e) })
	if do() {
		m.locked(func() { e.end = m.tick() })
	}
}

// mayBeErased reports whether a shard may have been removed or restored since a moment.
func (o *observed) mayBeErased(name string, since int) bool {
	return slices.ContainsFunc(o.erasures, func(e *erasure) bool { return (e.shard == name || e.shard == everyShard) && e.end > since })
}

// modelKeys include the names of all named shards.
var modelKeys = func() (keys []string) {
	for i := range 40 {
		keys = append(keys, strconv.Itoa(i))
	}
	return keys
}()

// function is the function of Run. It stores the moment of its start as its checkpoint.
func (m *model) function(p *process) func(context.Context, *shard.Shard) error {
	return func(ctx context.Context, s *shard.Shard) error {
		c := &modelCall{Shard: s, ctx: ctx, process: p}
		var fails bool
		m.locked(func() {
			m.checkStart(c)
			c.start, fails = m.tick(), time.Now().Before(p.failUntil)
			m.calls[c.start], m.busy[c] = c, true
		})
		m.note("  start %v", c)
		defer m.note("  end %v", c)
		defer m.release(c)
		if fails {
			return errors.New("the node is broken")
		}
		m.checkLastCheckpoint(c)
		m.checkpoint(ctx, c)
		<-ctx.Done()
		var delay time.Duration
		m.locked(func() { delay = c.delay })
		select {
		case <-time.After(delay):
		case <-m.hanging.Done():
		}
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		m.checkpoint(last, c)
		return nil
	}
}

func (m *model) release(c *modelCall) { m.locked(func() { delete(m.busy, c) }) }

func (m *model) delayReturn(name string, d time.Duration) {
	m.locked(func() {
		for c := range m.busy {
			if c.Name() == name && !c.request && c.ctx.Err() == nil { // otherwise it is waiting already
				c.delay = d
			}
		}
	})
}

// checkStart checks exclusion, tokens, labels and the cap. m.mu is held.
func (m *model) checkStart(c *modelCall) {
	if c.process.dead {
		return
	}
	cfg, running := m.configs[c.process.node], 1
	for other := range m.busy {
		if other.request && other.Shard == c.Shard && other.live() {
			continue // a request can overtake the start of its function
		}
		if other.process == c.process && other.live() && !other.request {
			running++
		}
		shares := other.Name() == c.Name() || slices.ContainsFunc(modelKeys, func(key string) bool { return c.Owns(key) && other.Owns(key) })
		if leased := !other.process.dead && lease.GuardOf(other.Guard()).Token != 0; shares && (other.live() || leased) {
			m.Errorf("%v starts beside %v, whose context has the error %v", c, other, other.ctx.Err())
		}
	}
	if cfg.MaxPerNode > 0 && running > cfg.MaxPerNode {
		m.Errorf("%v exceeds MaxPerNode", c)
	}
	if !matches(modelLabels[c.process.node], cfg.Labels) {
		m.Errorf("%v is on a node without Config.Labels", c)
	}
	for _, key := range append(slices.DeleteFunc(slices.Clone(modelKeys), func(key string) bool { return !c.Owns(key) }), "shard "+c.Name()) {
		if last := m.fences[key]; last.owner != c.Shard && c.Token() <= last.token {
			m.Errorf("%v follows token %d for %q", c, last.token, key)
		}
		m.fences[key] = fenced{c.Token(), c.Shard}
	}
}

func matches(have, want map[string]string) bool {
	for k, v := range want {
		if have[k] != v {
			return false
		}
	}
	return true
}

func (m *model) checkpoint(ctx context.Context, c *modelCall) {
	if c.Checkpoint(ctx, []byte(strconv.Itoa(c.start))) == nil {
		m.locked(func() { m.stored[c.Name()] = max(m.stored[c.Name()], c.start) })
	}
}

// checkLastCheckpoint checks that no acknowledged checkpoint is lost, and that no removed one returns.
func (m *model) checkLastCheckpoint(c *modelCall) {
	var acknowledged int
	m.locked(func() { acknowledged = m.stored[c.Name()] })
	data, err := c.LastCheckpoint(c.ctx)
	if err != nil {
		return
	}
	writer, _ := strconv.Atoi(string(data)) // 0 if there is none
	m.locked(func() {
		if writer < acknowledged && !m.mayBeErased(c.Name(), acknowledged) {
			m.Errorf("%v reads the checkpoint of %v, after that of %v", c, m.calls[writer], m.calls[acknowledged])
		}
		for _, e := range m.erasures {
			if e.shard == c.Name() && writer > 0 && writer < e.begin && e.end < c.start && !m.mayBeErased(everyShard, e.begin) {
				m.Errorf("%v reads the checkpoint of %v, which was removed", c, m.calls[writer])
			}
		}
	})
}

func modelKey(r *http.Request) string {
	if r.URL.Query().Has("key") {
		return r.URL.Query().Get("key")
	}
	return r.Header.Get("Key")
}

const modelRows = 10

// handler serves the requests of stalled clients, and streams rows to the others. Like most handlers, it
// just returns when its context ends.
func (m *model) handler(p *process) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := shard.FromContext(r.Context())
		c := &modelCall{Shard: s, ctx: r.Context(), process: p, request: true}
		if !s.Owns(modelKey(r)) {
			m.Errorf("%v gets a request for %q", c, modelKey(r))
		}
		m.locked(func() { m.handled[r.URL.RawQuery], m.busy[c] = true, true })
		defer m.release(c)
		length, err := time.ParseDuration(r.URL.Query().Get("length"))
		if err != nil {
			stallable(w, r)
			return
		}
		for range modelRows {
			select {
			case <-time.After(length / modelRows):
			case <-r.Context().Done():
				return
			}
			if _, _ = io.WriteString(w, "row\n"); r.URL.Path == "/flushed" {
				w.(http.Flusher).Flush()
			}
		}
	}
}

// request starts a client that checks the meaning of its response.
func (m *model) request(s step) {
	var id, added int
	m.locked(func() { id, added = m.tick(), m.added[s.shard()]; m.waiting++ })
	query := fmt.Sprintf("key=%d&length=%v&id=%d", s.number, s.length, id)
	m.runs.Go(func() {
		status, body, err := m.web.get(m.Context(), s.node, []string{"/flushed?", "/buffered?"}[id%2]+query)
		m.note("  response to %s: %d, %v", query, status, err)
		m.locked(func() {
			m.waiting--
			exists := !m.configs[0].Named || added > 0 && !m.mayBeErased(s.shard(), added)
			switch {
			case err != nil || status == http.StatusBadGateway:
			case status == http.StatusOK && body == strings.Repeat("row\n", modelRows):
			case status == http.StatusServiceUnavailable && !m.handled[query]:
			case status == http.StatusNotFound && !exists:
			default:
				m.Errorf("%s gets status %d and %q; handled: %v", query, status, body, m.handled[query])
			}
		})
	})
}

// stall starts a client that stops in the middle of its request, and stays connected.
func (m *model) stall(s step) {
	if conn, err := m.web.dial(m.Context(), "", webAddr(s.node)); err == nil {
		request := stalledRequests[(s.number+s.node)%len(stalledRequests)]
		_, _ = io.WriteString(conn, strings.Replace(request, "Host: a", "Host: a\r\nKey: "+s.shard(), 1)) // the server may have crashed
	}
}
