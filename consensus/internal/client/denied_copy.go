package client

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
)

// The leader denies a command before it reaches the log, so the denial of a copy says nothing about an earlier one
// that is still on its way (protocol 25). The client then sends a void command under the same sequence, and the log
// decides. If the earlier copy comes first, the void command gets its answer. Otherwise the void command is answered
// Invalid, as every later copy will be, and the denial stands.

// errCopyDenied ends a call whose sequence has to be voided. No caller sees it.
var errCopyDenied = errors.New("a copy of the command was denied")

// judge returns the result and the error of a call that has an answer. c.mu is held.
func (c *Client) judge(k *call, answer command.Result) (command.Result, error) {
	denied, first := outcome.DeniedIn(&answer), k.origin()
	if denied == nil {
		res := first.orDenial(answer)
		return res, denial(outcome.DeniedIn(&res))
	}

	harmless := k.query || k.op.Sessionless()
	logged := first.shared != nil && first.shared.results != nil // the denial of a part holds for every copy
	switch {
	case !k.unsure || harmless || logged:
		return answer, denied
	case k.voids || first.shared != nil: // the node may not use the session at all, so it cannot ask
		return answer, c.unknown(k, fmt.Errorf("%w: sending it again failed: %s", consensus.ErrOutcomeLost, denied.Error()))
	}
	first.denial = new(answer)
	return answer, errCopyDenied
}

// orDenial returns the answer to a command, or its denial if the answer may be that of its void command. Either way
// nothing has happened then. Client.mu is held.
func (k *call) orDenial(answer command.Result) command.Result {
	if k.denial != nil && answer.Code == command.Invalid {
		return *k.denial
	}
	return answer
}

// void returns the outcome of a call that has ended with errCopyDenied.
func (c *Client) void(ctx context.Context, k *call) (command.Result, error) {
	var cmd command.Cmd
	if err := cmd.Decode(k.cmd); err != nil {
		return command.Result{}, c.unknown(k, err)
	}

	// Finishing a task needs no permission, and an unknown way to end it is invalid in every state. An answer of OK
	// would not do, because another gateway could pass it to a caller from another site as that of the command itself.
	cmd = command.Cmd{
		Session: cmd.Session, Seq: cmd.Seq, Floor: cmd.Floor, Done: cmd.Done, Headroom: cmd.Headroom,
		Op: command.OpFinish, Body: command.Encode(&command.Finish{Ends: []command.End{{How: math.MaxUint8}}}),
	}
	encoded := cmd.Encode()
	return c.send(ctx, &call{
		cmd: encoded, size: len(encoded), op: cmd.Op, line: flow.LineOf(cmd.Op, len(encoded)),
		first: k.origin(), voids: true, urgent: true, unsure: true, done: make(chan struct{}),
	})
}
