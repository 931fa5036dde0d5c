package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/transport"
)

// Exit codes. They are documented in docs/reference/cli.md, and scripts depend on them.
const (
	exitOK          = 0
	exitError       = 1 // any failure that has no code of its own
	exitUsage       = 2 // invalid command line, variable or input; nothing happened
	exitUnavailable = 3 // no node answers, or there is no quorum; nothing happened
	exitNotFound    = 4 // the key, task, lock or other object does not exist
	exitConflict    = 5 // a precondition does not hold; nothing happened
	exitUnknown     = 6 // the change may or may not have happened
	exitRefused     = 7 // wrong secret, certificate or cluster name
	exitProblems    = 9 // doctor has found something
	exitSignal      = 128
)

// codedError gives an error an exit code.
type codedError struct {
	code int
	err  error // nil prints nothing
}

func (e *codedError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *codedError) Unwrap() error { return e.err }

// withExit makes the program exit with code. With a nil err it prints nothing.
func withExit(code int, err error) error { return &codedError{code, err} }

func usageErrorf(format string, args ...any) error {
	return withExit(exitUsage, fmt.Errorf(format, args...))
}

// interruptedError is the cause of a command's context after SIGINT or SIGTERM.
type interruptedError struct{ signal os.Signal }

func (e *interruptedError) Error() string { return "stopped by a signal (" + e.signal.String() + ")" }

// interrupted reports whether a signal has ended ctx, which is the normal end of a stream.
func interrupted(ctx context.Context) bool {
	_, ok := errors.AsType[*interruptedError](context.Cause(ctx))
	return ok
}

// report prints the error of a command and returns its exit code.
func (a *app) report(ctx context.Context, err error) int {
	coded, hasCode := errors.AsType[*codedError](err)
	switch {
	case err == nil:
		return exitOK
	case hasCode && coded.err == nil:
		return coded.code
	case errors.Is(err, syscall.EPIPE): // as in "clatter members | head -1"
		return exitSignal + int(syscall.SIGPIPE)
	}
	_, _ = fmt.Fprintln(a.stderr, "clatter:", display.Text(doctor.CommandAdvice.Replace(strings.ReplaceAll(err.Error(), "\n", "; "))))
	if hasCode {
		return coded.code
	}
	return exitCodeOf(ctx, err)
}

func exitCodeOf(ctx context.Context, err error) int {
	stop, stopped := errors.AsType[*interruptedError](context.Cause(ctx))
	_, badConfig := errors.AsType[*node.ConfigError](err)
	_, seat := errors.AsType[*consensus.SeatError](err)
	switch {
	case errors.Is(err, consensus.ErrUnknown):
		return exitUnknown
	case stopped:
		number, _ := stop.signal.(syscall.Signal)
		return exitSignal + int(number)
	case errors.Is(err, node.ErrRefused) && errors.Is(err, transport.ErrOverloaded): // too many clients, which passes
		return exitUnavailable
	case errors.Is(err, node.ErrRefused), errors.Is(err, node.ErrNameTaken), errors.Is(err, consensus.ErrDenied):
		return exitRefused
	case badConfig, errors.Is(err, consensus.ErrInvalid):
		return exitUsage
	case seat, errors.Is(err, consensus.ErrVersion), errors.Is(err, node.ErrDirInUse), errors.Is(err, consensus.ErrOverloaded):
		return exitConflict
	case errors.Is(err, consensus.ErrNoQuorum), errors.Is(err, context.DeadlineExceeded):
		return exitUnavailable
	}
	return exitError
}
