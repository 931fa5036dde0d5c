package table

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// Run reads the body of a command and does what it asks for. Nothing is done for a
// malformed one, whatever could be read of it.
func Run[T any, P interface {
	*T
	command.Message
}](in *codec.Coder, do func(P) command.Result) command.Result {
	c := P(new(T))
	if c.Fields(in); in.Err != nil {
		return Invalid(in.Err.Error())
	}
	return do(c)
}

// RunReusing is [Run] for a message c that is used again, and whose list is *elements. do must
// not keep c or a pointer into that list.
func RunReusing[T any](in *codec.Coder, c command.Message, elements *[]T, do func() command.Result) command.Result {
	defer func() {
		clear(*elements) // they alias the log entry
		if cap(*elements) > maxScratch {
			*elements = nil
		}
	}()
	in.Reuse = true
	if c.Fields(in); in.Err != nil {
		return Invalid(in.Err.Error())
	}
	return do()
}

// maxScratch is the number of elements above which a decoded list is not kept for the next command.
const maxScratch = 4096

// Invalid refuses a command that makes no sense in any state, and says why.
func Invalid(why string) command.Result {
	return command.Result{Code: command.Invalid, Body: []byte(why)}
}

// Full refuses a command that would exceed a limit of n. id is the bound that sets it, if one does,
// and what says in words what it counts.
func Full(id command.BoundID, what string, n uint64) command.Result {
	return command.Result{Code: command.Full, Bound: id, N: n, Body: []byte(what)}
}
