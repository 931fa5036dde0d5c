package durable

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
)

// RefusalOf returns the Refused function of a kv.Submission to a queue.
func RefusalOf(queue string) func(command.Result) error {
	return func(res command.Result) error { return fmt.Errorf("submit to %q: %w", queue, submitRefused(res)) }
}
