package aged

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// erasureRounds runs two rounds of erasure, because the state remembers the last two.
func (b *builder) erasureRounds() {
	if b.version < version.Erasure {
		return
	}

	b.do(b.app, command.OpBounds, &command.Bounds{ErasureSeconds: command.LeastErasureSeconds})
	for range 2 {
		b.wait(command.LeastErasureSeconds * time.Second / 2)
		b.do(nil, command.OpTick, nil)
	}
	b.do(b.app, command.OpBounds, &command.Bounds{ErasureSeconds: command.DefaultErasureSeconds})
}
