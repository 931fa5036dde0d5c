package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

	"github.com/clatter-go/clatter/workqueue/saga"
)

// shop stands for the services that the steps call: a warehouse, a bank and a carrier.
type shop struct {
	story *log.Logger

	mu       sync.Mutex
	stock    int
	balances map[string]int
	revenue  int
	calls    map[string]progress // by Call.Key
}

type progress int

const (
	unseen progress = iota
	done
	undone
)

// once applies a call unless it is a repeat, an Undo without a Do, or a Do after its Undo. A service
// with a database uses saga.SQLOnce for this.
func (s *shop) once(c saga.Call, what string, apply func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to := unseen, done
	if c.Undo {
		from, to = done, undone
	}
	if s.calls[c.Key] != from {
		s.story.Printf("  %s: nothing to do", what)
	} else if err := apply(); err != nil {
		s.story.Printf("  %s: %v", what, err)
		return err
	} else {
		s.story.Printf("  %s", what)
	}
	s.calls[c.Key] = max(s.calls[c.Key], to)
	return nil
}

func (s *shop) reserve(_ context.Context, c saga.Call, _ *Order) error {
	return s.once(c, "reserve", func() error {
		if s.stock == 0 {
			return saga.Fail(errors.New("sold out"))
		}
		s.stock--
		return nil
	})
}

func (s *shop) release(_ context.Context, c saga.Call, _ *Order) error {
	return s.once(c, "release", func() error {
		s.stock++
		return nil
	})
}

func (s *shop) charge(_ context.Context, c saga.Call, o *Order) error {
	return s.once(c, "charge", func() error {
		if s.balances[o.Customer] < o.Price {
			return saga.Fail(errors.New("insufficient funds"))
		}
		s.balances[o.Customer] -= o.Price
		s.revenue += o.Price
		return nil
	})
}

func (s *shop) refund(_ context.Context, c saga.Call, o *Order) error {
	return s.once(c, "refund", func() error {
		s.balances[o.Customer] += o.Price
		s.revenue -= o.Price
		return nil
	})
}

func (s *shop) ship(_ context.Context, c saga.Call, o *Order) error {
	o.Parcel = "parcel for " + o.Customer // outside once, because a repeat starts from the earlier state
	return s.once(c, "ship", func() error { return nil })
}

func (s *shop) books() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("stock %d of 5, revenue %d, balances %d of 100 and %d of 10", s.stock, s.revenue, s.balances["payer"], s.balances["broke"])
}
