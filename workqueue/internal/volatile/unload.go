package volatile

// Unused reports whether the queue has no tasks, not even finished ones within their retention.
func (v *Queue) Unused() bool {
	for i := range v.shards {
		s := &v.shards[i]
		s.mu.Lock()
		empty := s.count == [states]int{}
		s.mu.Unlock()
		if !empty {
			return false
		}
	}
	return true
}

// Unload removes an unused queue from its engine.
func (v *Queue) Unload() {
	v.untrack()
	v.engine.mu.Lock()
	defer v.engine.mu.Unlock()
	delete(v.engine.queues, v.Name)
}
