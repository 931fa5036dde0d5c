package machine

import (
	"slices"
	"sort"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	// expiryPageBytes limits an answer to QueryExpiries, and so the log of touches.
	expiryPageBytes = 512 << 10
	// expiryPageVisits limits the keys that one such query looks at, including those without a lifetime.
	expiryPageVisits = 16 << 10
)

// touchLog lists the latest touches, which make no events. It is not part of the state: a reader that
// a replica cannot serve from it reads all expiries instead.
type touchLog struct {
	all   []touchedKey // by clock
	bytes int
	floor uint64 // every touch after this cluster time is listed
}

type touchedKey struct {
	key   string
	clock uint64
}

func (l *touchLog) add(key string, clock uint64) {
	l.all = append(l.all, touchedKey{strings.Clone(key), clock})
	l.bytes += len(key) + entryBytes
	for l.bytes > expiryPageBytes {
		l.floor = l.all[0].clock
		l.bytes -= len(l.all[0].key) + entryBytes
		l.all[0], l.all = touchedKey{}, l.all[1:]
	}
}

// since returns the keys with a prefix that were touched at or after a cluster time, each once.
func (l *touchLog) since(clock uint64, prefix string) (keys []string) {
	first := sort.Search(len(l.all), func(i int) bool { return l.all[i].clock >= clock })
	for _, t := range l.all[first:] {
		if strings.HasPrefix(t.key, prefix) {
			keys = append(keys, t.key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// queryExpiries answers QueryExpiries.
func (m *Machine) queryExpiries(q *command.Query) command.Result {
	list := command.ExpiryList{Clock: m.clock, Now: m.now()}
	switch {
	case m.ClusterVersion < version.ExpiryInWatches:
		return command.Result{Code: command.Unknown}
	case q.N == 0:
		m.keys.listExpiries(q, &list)
	case q.N <= m.touches.floor:
		return command.Result{Code: command.Compacted}
	default:
		for _, key := range m.touches.since(q.N, q.Name) {
			if r, ok := m.keys.get(key); ok && r.Due != 0 {
				list.Keys = append(list.Keys, keyExpiry(&r))
			}
		}
	}
	return command.Result{Rev: m.LastRev, Body: command.Encode(&list)}
}

// listExpiries adds one page of the keys that have a lifetime.
func (t *keys) listExpiries(q *command.Query, list *command.ExpiryList) {
	visits, size := 0, 0
	for r := range t.byName.From(0, max(q.Name, q.After)) {
		if !strings.HasPrefix(r.Key, q.Name) {
			return
		}
		if visits == expiryPageVisits || size > expiryPageBytes {
			list.Next = r.Key
			return
		}
		visits++
		if r.Due != 0 {
			list.Keys = append(list.Keys, keyExpiry(r))
			size += len(r.Key) + entryBytes
		}
	}
}

func keyExpiry(r *record) command.KeyExpiry {
	return command.KeyExpiry{Key: r.Key, Rev: r.Rev, Expiry: command.Expiry{Due: r.Due, Real: r.Real}}
}
