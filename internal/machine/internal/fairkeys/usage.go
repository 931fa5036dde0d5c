package fairkeys

// Usage is the size of the tasks that only their end, a person or a long retention removes.
type Usage struct{ Unfinished, Letters, Expired Size }

func (s Size) plus(n int64, weight uint64) Size {
	return Size{ByTasks: s[ByTasks] + uint64(n), ByWeight: s[ByWeight] + uint64(n)*weight}
}

// Minus returns the size without a part of it.
func (s Size) Minus(part Size) Size {
	return Size{ByTasks: s[ByTasks] - part[ByTasks], ByWeight: s[ByWeight] - part[ByWeight]}
}

// CountUnfinished adds an unfinished task to the key's usage if n is 1, and removes it if n is -1.
func (c *Account) CountUnfinished(n int64, weight uint64) {
	c.unfinishedWeight += uint64(n) * weight
	c.keys.unfinished = c.keys.unfinished.plus(n, weight)
}

// CountExpired is CountUnfinished for a task that has missed its deadline.
func (c *Account) CountExpired(n int64, weight uint64) {
	c.expiredWeight += uint64(n) * weight
	c.keys.expired = c.keys.expired.plus(n, weight)
}

// Unstarted counts the key's tasks that are neither finished nor with a worker. c may be nil.
func (c *Account) Unstarted() uint64 {
	if c == nil {
		return 0
	}
	return uint64(c.unstarted)
}

// Running counts the key's tasks that are with a worker. c may be nil.
func (c *Account) Running() uint64 {
	if c == nil {
		return 0
	}
	return uint64(c.running)
}

// Usage returns that of one key. c may be nil.
func (c *Account) Usage() Usage {
	if c == nil {
		return Usage{}
	}

	letters := c.held[Letters].size
	return Usage{
		Unfinished: Size{ByTasks: uint64(c.unstarted) + uint64(c.running), ByWeight: c.unfinishedWeight},
		Letters:    letters,
		Expired:    Size{ByTasks: uint64(c.dead) - letters[ByTasks], ByWeight: c.expiredWeight},
	}
}

// Unkeyed returns the usage of the tasks without a key, given that of the whole queue. all may be nil.
func (all *Keys) Unkeyed(queue Usage) Usage {
	if all == nil {
		return queue
	}
	return Usage{
		Unfinished: queue.Unfinished.Minus(all.unfinished),
		Letters:    queue.Letters.Minus(all.held[Letters].size),
		Expired:    queue.Expired.Minus(all.expired),
	}
}

// MostLetters returns the dead letters of the key that holds the most bytes, among those with several. all may be nil.
func (all *Keys) MostLetters() Size {
	if all == nil || len(all.held[Letters].largest[ByWeight]) == 0 {
		return Size{}
	}
	return all.held[Letters].largest[ByWeight][0].size
}

// VisitLetters calls visit with the dead letters of each key that has several, and more than least bytes. all may be nil.
func (all *Keys) VisitLetters(least uint64, visit func(Size)) {
	if all == nil {
		return
	}
	all.held[Letters].largest[ByWeight].Visit(func(h rankedHolding) bool {
		if h.size[ByWeight] <= least {
			return false
		}
		visit(h.size)
		return true
	})
}
