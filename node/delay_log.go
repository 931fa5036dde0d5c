package node

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
)

// delayHandler adds the scheduling delay to every warning and error that is logged while this node or
// a voter is late. Any layer may then report a timeout, and most cannot know its cause.
type delayHandler struct {
	slog.Handler
	engine *atomic.Pointer[consensus.Engine] // holds nil until consensus has started
}

func (h delayHandler) Handle(ctx context.Context, r slog.Record) error {
	if e := h.engine.Load(); e != nil && r.Level >= slog.LevelWarn {
		if late := lag.Of(e); late.Noticeable() {
			r = r.Clone()
			r.AddAttrs(slog.String("scheduling_delay", display.Duration(late.Delay)))
			if late.Voter != "" {
				r.AddAttrs(slog.String("late_voter", display.Name(late.Voter)))
			}
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h delayHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return delayHandler{h.Handler.WithAttrs(attrs), h.engine}
}

func (h delayHandler) WithGroup(name string) slog.Handler {
	return delayHandler{h.Handler.WithGroup(name), h.engine}
}
