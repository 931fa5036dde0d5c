package inspect

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
)

// Counter is a row of a list of counters.
type Counter struct {
	Name  string `json:"name"`
	Value int64  `json:"value,string"`
}

// Counters returns one page of the counters with a prefix. next is the after of the next page, or "".
func (in *Inspector) Counters(ctx context.Context, prefix, after string, most int) (rows []Counter, next string, err error) {
	page, err := in.read(ctx, ask.Counters(prefix, after, uint64(most)))
	if err != nil {
		return nil, "", fmt.Errorf("list counters: %w", err)
	}
	rows = []Counter{}
	for _, c := range page.Counters {
		rows = append(rows, Counter(c))
		if page.More {
			next = c.Name
		}
	}
	return rows, next, nil
}

// SetCounter replaces the value of the counter c, whose name is given for errors, and returns the
// value that it had.
func SetCounter(ctx context.Context, c *counter.Counter, name string, value int64) (old int64, err error) {
	var conflicts outcome.Conflicts
	for {
		began, swapped := time.Now(), false
		if old, err = c.Get(ctx); err == nil {
			swapped, err = c.CompareAndSwap(ctx, old, value)
		}
		if swapped || err != nil {
			return old, conflicts.Explain(ctx, "set a counter", err)
		}
		conflicts.Add("counter", name, began)
	}
}

// ParseWhole reads a decimal integer that an operator has typed.
func ParseWhole(what, text string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0, invalid("%s %s: use a whole number of at most 64 bits, without separators", what, display.Quote(text))
	}
	return n, nil
}
