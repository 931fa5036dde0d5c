package engine

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/cometbft/cometbft/libs/log"

	"github.com/clatter-go/clatter/internal/display"
)

// engineLog receives CometBFT's log. Most of its errors are routine here, or a
// lying peer can cause them at will, so they become debug messages.
type engineLog struct {
	log  *slog.Logger
	fail func(error)
}

func (engineLog) Debug(string, ...any)     {}
func (engineLog) Info(string, ...any)      {}
func (l engineLog) With(...any) log.Logger { return l }

func (l engineLog) Error(msg string, pairs ...any) {
	var cause any
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i] == "err" {
			cause = pairs[i+1]
		}
	}
	// This message is the only report of a panic that ended the consensus goroutine.
	if msg == "CONSENSUS FAILURE!!!" {
		l.fail(fmt.Errorf("consensus failed: %v", cause))
	} else if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("CometBFT: "+display.Text(msg), "err", display.Text(fmt.Sprint(cause)))
	}
}
