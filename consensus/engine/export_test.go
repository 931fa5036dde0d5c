package engine

import "github.com/clatter-go/clatter/consensus/internal/protocol"

func (e *Engine) EnterAs(invited uint64) error  { return e.enterAs(invited) }
func (e *Engine) Hash() [protocol.HashSize]byte { return e.hash() }
