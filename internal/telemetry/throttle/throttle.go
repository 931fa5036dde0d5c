// Package throttle limits how often a repeated line is logged.
package throttle

import (
	"sync"
	"time"
)

// maxKeys is the most keys that a Log tells apart. Further ones share the limit of the key "".
const maxKeys = 64

// Log decides which lines to write. Its caller writes them, so it needs no goroutine and holds no
// lock while a handler runs. A key names a kind of line. The zero value is ready to use.
type Log struct {
	mu    sync.Mutex // guards what follows
	kinds map[string]kind
}

type kind struct {
	next    time.Time // the earliest next line
	dropped int
}

// Allow reports whether to write a line: the first of its key, and then one in each interval.
func (l *Log) Allow(key string, interval time.Duration) bool {
	_, ok := l.Count(key, interval)
	return ok
}

// Count is Allow that also returns how many lines of the key were dropped since the last one written.
func (l *Log) Count(key string, interval time.Duration) (dropped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.kinds[key]; !known && len(l.kinds) >= maxKeys {
		key = ""
	}
	k, now := l.kinds[key], time.Now()
	if now.Before(k.next) {
		l.kinds[key] = kind{k.next, k.dropped + 1}
		return k.dropped + 1, false
	}
	if l.kinds == nil {
		l.kinds = map[string]kind{}
	}
	l.kinds[key] = kind{next: now.Add(interval)}
	return k.dropped, true
}
