package durable

import (
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/internal/stored"
)

// RefusalOf returns the Refused function of a kv.Submission to a queue.
func RefusalOf(queue string) func(command.Result) error {
	return func(res command.Result) error {
		err := fmt.Errorf("submit to %q: %w", queue, submitRefused(res))
		if sparesOtherKeys(res) {
			return stored.KeyError{Err: err}
		}
		return err
	}
}

// sparesOtherKeys reports whether a submit found no room for a reason that says nothing about the tasks of other
// fair keys: a limit of its key, or a set of labels that is one too many.
func sparesOtherKeys(res command.Result) bool {
	return atKeyCap(res) || (res.Code == command.Full && strings.HasPrefix(res.Exhausted(), "different demands for workers"))
}
