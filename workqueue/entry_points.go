package workqueue

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

// entryPoints are the calls from the code that every node runs (peer handlers, Drain and Close)
// into open queues. Only [Engine.open] refers to the functions, so the linker leaves the queues'
// implementation out of a program that opens none. Whoever has found an open queue may use them.
type entryPoints struct {
	give       func(*volatile, string, uint64, *stealRequest) []byte
	settle     func(*volatile, string, *report)
	recalled   func(*volatile, string, *recall)
	waitHere   func(*volatile, context.Context, uint64) (Result, error)
	stopTimers func(*volatile)

	lend  func(*hand, context.Context, string, *borrowRequest, time.Duration) borrowAnswer
	renew func(*hand, context.Context, string, *renewRequest, time.Duration) []byte
	repay func(*hand, context.Context, loanKey, *machine.Finish) ([]byte, error)

	fed      func(*thief, string, int) bool
	judge    func(*thief, map[string]Peer) time.Duration
	handBack func(*Engine, context.Context) error
	close    func(*executor)
}

func newEntryPoints() entryPoints {
	return entryPoints{
		give:       (*volatile).give,
		settle:     (*volatile).settle,
		recalled:   (*volatile).recalled,
		waitHere:   (*volatile).waitHere,
		stopTimers: (*volatile).stopTimers,

		lend:  (*hand).answerBorrow,
		renew: (*hand).answerRenew,
		repay: (*hand).answerRepay,

		fed: (*thief).fed,
		judge: func(t *thief, peers map[string]Peer) time.Duration {
			return min(t.quarry.judgeAll(peers, time.Now()), t.judgeAll(peers, time.Now()))
		},
		handBack: (*Engine).handBack,
		close:    (*executor).close,
	}
}
