package saga

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wire"
)

// encodeState refuses a state that is too large, or that no worker could decode.
func encodeState[T any](state *T) (b []byte, err error) {
	defer func() {
		if p := recover(); p != nil { // in a marshal method of T
			b, err = nil, invalid("the state", "cannot be encoded: panic: %v", p)
		}
	}()
	b, err = wire.MarshalLimit(state, MaxState)
	if size, ok := errors.AsType[*wire.SizeError](err); ok {
		return nil, invalid("the state", "has at least %d bytes, at most %d are allowed", size.Size, MaxState)
	}
	if err == nil {
		err = wire.Unmarshal(b, new(T))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", invalid("the state", "cannot be encoded"), display.Error(err))
	}
	return b, nil
}

func decodeState[T any](b []byte) (state T, err error) {
	if err := wire.Unmarshal(b, &state); err != nil {
		var none T
		return none, fmt.Errorf("decode the state as %T: %w", none, display.Error(err))
	}
	return state, nil
}
