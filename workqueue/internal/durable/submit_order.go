package durable

import (
	"context"
	"slices"
)

// awaitOrphans waits until s cannot overtake an abandoned submission with one of its order keys. It
// reports false if ctx has ended first. b.mu is held, except during the wait.
func (b *submitter) awaitOrphans(ctx context.Context, s *submission) bool {
	earlier := b.orphans.before(s)
	if len(earlier) == 0 {
		return true
	}

	b.waitOutside(s, func() {
		for _, o := range earlier {
			select {
			case <-o.done:
			case <-ctx.Done():
			}
		}
	})
	return ctx.Err() == nil
}

// orphans holds the submissions that are still in flight although their callers have left, by order key.
// Such a caller may submit the next task of that key, which must not overtake the first. Concurrent calls
// have no order, so nothing else has to wait. submitter.mu guards it.
type orphans map[string][]*submission

func (o *orphans) add(s *submission) {
	for i := range s.tasks {
		key := s.tasks[i].OrderKey
		if key == "" || slices.Contains((*o)[key], s) {
			continue
		}
		if *o == nil {
			*o = orphans{}
		}
		(*o)[key] = append((*o)[key], s)
	}
}

func (o *orphans) remove(s *submission) {
	for i := range s.tasks {
		key := s.tasks[i].OrderKey
		if rest := slices.DeleteFunc((*o)[key], func(other *submission) bool { return other == s }); len(rest) > 0 {
			(*o)[key] = rest
		} else {
			delete(*o, key)
		}
	}
}

// before returns the submissions that must have ended before s is sent.
func (o *orphans) before(s *submission) (earlier []*submission) {
	if len(*o) == 0 {
		return nil
	}

	seen := map[string]bool{}
	for i := range s.tasks {
		if key := s.tasks[i].OrderKey; !seen[key] {
			seen[key] = true
			earlier = append(earlier, (*o)[key]...)
		}
	}
	return earlier
}
