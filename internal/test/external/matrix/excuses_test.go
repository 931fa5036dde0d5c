package matrix

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/node"
)

// excuses reports whether the condition explains why a call did not have its usual result.
func (c *call) excuses(err error) bool {
	return c.undone() || err != nil && (c.stopping() || c.allows(err))
}

// abandoned reports whether the caller of a step has gone, which is not the same as a timeout.
func abandoned(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }

// refusedBy reports whether err is a refusal that names one of the limits.
func refusedBy(err error, limits ...node.Limit) bool {
	return isAny(err, refusals) && slices.ContainsFunc(limits, func(l node.Limit) bool {
		text := strings.ReplaceAll(err.Error(), `\"`, `"`) // the API's errors are JSON
		return strings.Contains(text, strconv.Quote(string(l)))
	})
}
