package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// maxScratch is the number of elements above which a decoded list is not kept for the next command.
const maxScratch = 4096

// scratch holds the lists of the most frequent commands. Every replica decodes each
// of them, and new lists would be a fifth of all that a task allocates. It is not part of the state.
type scratch struct {
	txn command.Txn
}

// withScratch is [with] for a message c that is used again, and whose list is *elements. do must
// not keep c or a pointer into that list.
func withScratch[T any](in *codec.Coder, c command.Message, elements *[]T, do func() command.Result) command.Result {
	defer func() {
		clear(*elements) // they alias the log entry
		if cap(*elements) > maxScratch {
			*elements = nil
		}
	}()
	in.Reuse = true
	if c.Fields(in); in.Err != nil {
		return invalid(in.Err.Error())
	}
	return do()
}
