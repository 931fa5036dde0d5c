package server

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// client is the connection of an authenticated member.
type client struct {
	*wire.Conn
	key wire.Key
	id  wire.ClientID

	previous []byte // the last letter, while the replica replays them; guarded by Server.writer
}

// clients are the open connections, with limits for each member.
type clients struct {
	mu      sync.Mutex
	members map[wire.Key]*member
}

type member struct {
	queued  atomic.Int64 // bytes that wait to be written to its connections
	clients map[wire.ClientID]*client
	waits   map[waitKey]wire.Wait
}

type waitKey struct {
	client *client
	id     uint64
}

// of is called with t.mu held, and only for keys that a charter has admitted.
func (t *clients) of(key wire.Key) *member {
	if t.members == nil {
		t.members = map[wire.Key]*member{}
	}
	if t.members[key] == nil {
		t.members[key] = &member{clients: map[wire.ClientID]*client{}, waits: map[waitKey]wire.Wait{}}
	}
	return t.members[key]
}

func (t *clients) queuedFor(key wire.Key) *atomic.Int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return &t.of(key).queued
}

// add replaces an earlier connection of the same client. It reports false if the member has too many.
func (t *clients) add(c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.of(c.key)
	if old := m.clients[c.id]; old != nil {
		old.Close()
	} else if len(m.clients) >= app.MaxStreams {
		return false
	}
	m.clients[c.id] = c
	return true
}

func (t *clients) remove(c *client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.of(c.key)
	if m.clients[c.id] == c {
		delete(m.clients, c.id)
	}
	for key := range m.waits {
		if key.client == c {
			delete(m.waits, key)
		}
	}
}

func (t *clients) find(key wire.Key, id wire.ClientID) *client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.of(key).clients[id]
}

func (t *clients) all() (all []*client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.members {
		for _, c := range m.clients {
			all = append(all, c)
		}
	}
	return all
}

// wait drops a wait beyond the member's limit. That watch still reads every few seconds.
func (t *clients) wait(c *client, w wire.Wait) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.of(c.key); len(m.waits) < wire.MaxWaits {
		m.waits[waitKey{c, w.ID}] = w
	}
}

func (t *clients) unwait(c *client, id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.of(c.key).waits, waitKey{c, id})
}

// wake tells the waits that a block's changes concern, and reorders changes.
func (t *clients) wake(changes []command.Event) {
	if len(changes) == 0 {
		return
	}
	newest, sorted := changes[len(changes)-1].Rev, false
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.members {
		for key, w := range m.waits {
			if !sorted { // so that each wait costs a binary search
				slices.SortFunc(changes, func(a, b command.Event) int { return compareEvent(&a, b.Topic(), b.Name) })
				sorted = true
			}
			i, _ := slices.BinarySearchFunc(changes, w, func(e command.Event, w wire.Wait) int { return compareEvent(&e, w.Topic, w.Name) })
			if newest > w.After && i < len(changes) && w.Topic.Matches(w.Name, &changes[i]) {
				key.client.Send(wire.FrameReady, wire.Number(w.ID))
				delete(m.waits, key)
			}
		}
	}
}

func compareEvent(e *command.Event, topic command.Topic, name string) int {
	return cmp.Or(cmp.Compare(e.Topic(), topic), strings.Compare(e.Name, name))
}
