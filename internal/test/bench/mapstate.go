package main

import (
	"bytes"
	"sync"
)

// mapState is the state machine that the bare Raft libraries get. It has no revisions or history.
type mapState struct {
	mu      sync.RWMutex // guards what follows
	values  map[string][]byte
	watched string
	seen    func(value []byte)
}

func newMapState() *mapState { return &mapState{values: map[string][]byte{}} }

// encodePut takes keys of up to 255 bytes.
func encodePut(key string, value []byte) []byte {
	b := append(make([]byte, 0, 1+len(key)+len(value)), byte(len(key)))
	return append(append(b, key...), value...)
}

func (s *mapState) apply(cmd []byte) {
	end := 1 + int(cmd[0])
	key, value := string(cmd[1:end]), bytes.Clone(cmd[end:])
	s.mu.Lock()
	s.values[key] = value
	watched, seen := s.watched, s.seen
	s.mu.Unlock()
	if seen != nil && key == watched {
		seen(value)
	}
}

func (s *mapState) get(key string) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.values[key]
}

// watch calls seen from the state machine itself, which is the least that a watch can cost.
func (s *mapState) watch(key string, seen func([]byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watched, s.seen = key, seen
}
