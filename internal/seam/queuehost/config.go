package queuehost

import (
	"log/slog"
	"time"
)

// Config is what a workqueue.Engine is made of.
type Config struct {
	Ledger Ledger
	Peers  Peers
	Labels map[string]string // of the node, for Affinity
	Zone   string            // of the node
	Logger *slog.Logger      // default slog.Default()

	// LeastLease is the shortest TTL that Ledger opens a session with; default none.
	LeastLease time.Duration

	// SubmitOnly is for the ledger of another site: it refuses workers and volatile queues.
	SubmitOnly bool

	// RemoteWorkers says that the workers are other programs.
	RemoteWorkers bool

	Clock func() time.Duration // of loans: time since any moment; default package time's and that of suspends
}
