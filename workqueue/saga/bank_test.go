package saga_test

import (
	"slices"
	"sync"

	"github.com/clatter-go/clatter/workqueue/saga"
)

// transferSteps move money from one account to the next. A run that stops halfway strands it in
// one of the inner accounts.
var transferSteps = []string{"debit", "convert", "credit"}

const amount = 10

type request struct {
	Step     int
	Call     saga.Call
	Declined bool // it has no effect
}

// bank is a participant that settles repeated and late calls as saga.SQLOnce does. It outlives all
// coordinators.
type bank struct {
	mu       sync.Mutex
	requests []request
}

func (b *bank) receive(r request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = append(b.requests, r)
}

func (b *bank) received() []request {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requests)
}

func (b *bank) labels() (labels []string) {
	for _, r := range b.received() {
		labels = append(labels, label(transferSteps[r.Step], r.Call))
	}
	return labels
}

// balances applies the requests in the order of their arrival.
func (b *bank) balances() (accounts [4]int) {
	done, undone := map[string]bool{}, map[string]bool{}
	for _, r := range b.received() {
		moved := 0
		switch key := r.Call.Key; {
		case r.Declined || undone[key]:
		case r.Call.Undo:
			if undone[key] = true; done[key] {
				moved = -amount
			}
		case !done[key]:
			done[key], moved = true, amount
		}
		accounts[r.Step] -= moved
		accounts[r.Step+1] += moved
	}
	return accounts
}
