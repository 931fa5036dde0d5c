// Package leaktest fails a test binary that runs nodes and leaves a goroutine behind.
package leaktest

import (
	"os"
	"os/signal"
	"testing"

	"go.uber.org/goleak"
)

// searches gives a probe several times its timeout. One search takes about half a second.
const searches = 30

// Main is [goleak.VerifyTestMain], except that it first waits for memberlist's probes. One that was
// under way when its node was closed cannot be stopped, and ends by itself within seconds.
//
// It also starts the runtime's goroutines for signals. If node.Run were the first to do that, in fake time, they would
// belong to that test, which then could never end.
func Main(m *testing.M) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt)
	signal.Stop(signals)

	goleak.VerifyTestMain(awaitProbes{m})
}

type awaitProbes struct{ m *testing.M }

func (a awaitProbes) Run() int {
	code := a.m.Run()
	for range searches {
		if code != 0 || goleak.Find() == nil {
			break
		}
	}
	return code
}
