package history

// Add records a call that was timed elsewhere, such as in another process. got is nil if the outcome
// is unknown, and end is then ignored. Add the calls of an object in the order in which they began,
// and do not use Do or Record on the same Log: they have a clock of their own.
func (l *Log[C, R]) Add(object string, call C, got *R, begin, end int64) {
	if got == nil {
		end = never
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls == nil {
		l.calls = map[string][]*record[C, R]{}
	}
	l.calls[object] = append(l.calls[object], &record[C, R]{call: call, got: got, begin: begin, end: end})
}
