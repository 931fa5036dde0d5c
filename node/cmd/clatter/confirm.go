package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// confirm asks before a destructive step, which is described in the imperative: "Delete 3 keys".
// It returns nil at once with --yes, and a usage error if there is no terminal to ask on.
// ctx should not have the deadline of --timeout.
func (a *app) confirm(ctx context.Context, format string, args ...any) error {
	if a.yes {
		return nil
	}
	action := fmt.Sprintf(format, args...)
	if !isTerminal(a.stdin) {
		return usageErrorf("%s: this needs confirmation, and standard input is not a terminal: add --yes", action)
	}
	if _, err := fmt.Fprintf(a.stderr, "%s? [y/N] ", display.Text(action)); err != nil {
		return err
	}
	answer := make(chan string, 1)
	go func() { // a read of the terminal cannot be cancelled; it ends with the process
		line, _ := bufio.NewReader(a.stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case line := <-answer:
		if setting.PlainBool(strings.TrimSpace(line)) != "true" {
			return errors.New("not confirmed, nothing was changed")
		}
		return nil
	}
}
