package workqueue

import (
	"reflect"

	"github.com/clatter-go/clatter/internal/wire"
)

// checkType says why values of a type cannot be payloads, results or checkpoints; nil if they can. Of
// payloads it is asked when a queue is opened: later the first task would find out, and then every
// attempt of it.
func checkType(what string, t reflect.Type) error {
	if t == nil { // of a nil that is of no type
		return nil
	}
	if err := wire.Travels(t); err != nil {
		return invalid("the "+what+"'s type", "cannot be: %v", err)
	}
	return nil
}
