package fleettest

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	// node.Run listens for signals, and the runtime's goroutines for them must start outside fake time.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	signal.Stop(signals)
	// Nodes that give way save their state there.
	temp, err := os.MkdirTemp("", "fleettest")
	if err == nil {
		err = os.Setenv("TMPDIR", temp)
	}
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(temp) }()
	m.Run()
}
