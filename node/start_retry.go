package node

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// scannerPatience is for how long a start waits for a file. A scanner or an indexer needs a moment for files of
// this size. A program that keeps one for longer, such as an editor, needs an operator.
const scannerPatience = 30 * time.Second

// startPastScanners repeats a start that fails because another program has a file of the data directory open, which
// only Windows lets it do. Repeating all of it covers every file that a start reads or replaces there.
func startPastScanners(ctx context.Context, cfg Config) (*Node, error) {
	pauses := wait.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	until := time.Now().Add(scannerPatience)

	for first := true; ; first = false {
		n, err := startChecked(ctx, cfg)
		if !vfs.InUse(err) {
			return n, err
		}

		if first {
			cfg.Logger.Warn("the start waits for a file that another program has open", "err", err)
		}
		if time.Now().After(until) || !pauses.Sleep(ctx) {
			return nil, fmt.Errorf("%w; close the program that has it open, and exclude the node's files from virus scanners and backup tools", err)
		}
	}
}
