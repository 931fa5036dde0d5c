//go:build upgrade

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"
)

// The Byzantine agent is also built with this file.

// patience bounds each command. It is generous because the machine may be busy.
const patience = time.Minute

// serve answers the commands on standard input until it ends. A command is a line of words separated
// by spaces, and a duration as its only argument limits its time. The answer is "ok" and a value, or
// "error" and a text.
func serve(answer func(ctx context.Context, command string, args []string) (string, error)) {
	fmt.Println("ok null") // the agent has started
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		command, rest, _ := strings.Cut(in.Text(), " ")
		limit, err := time.ParseDuration(rest)
		if err != nil {
			limit = patience
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		var value string
		err = catch(func() { value = must(answer(ctx, command, strings.Split(rest, " "))) })
		cancel()
		if err != nil {
			fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", "; "))
		} else {
			fmt.Println("ok", value)
		}
	}
}

// exitOnError ends the process after a failure that belongs to no command. The test reads the error
// as the answer to its next one.
func exitOnError(err error) {
	if err != nil {
		fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", "; "))
		os.Exit(1)
	}
}

// failure is the panic of a failed assertion.
type failure struct{ err error }

// catch returns the error of the assertion that ended fn, if any.
func catch(fn func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.err
		default:
			panic(p)
		}
	}()
	fn()
	return nil
}

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func errorOf[T any](_ T, err error) error { return err }

func expect(ok bool, format string, args ...any) {
	if !ok {
		check(fmt.Errorf(format, args...))
	}
}

func expectEqual[T any](what string, got, want T) {
	expect(reflect.DeepEqual(got, want), "%s: got %v, want %v", what, got, want)
}

func expectError(what string, err, want error) {
	expect(errors.Is(err, want), "%s: got the error %v, want %v", what, err, want)
}

func eventually(what string, cond func() bool) {
	for began := time.Now(); !cond(); time.Sleep(20 * time.Millisecond) {
		expect(time.Since(began) < patience, "timed out waiting for %s", what)
	}
}

// concurrently calls fn for all elements at once, and reports every failure.
func concurrently[T any](list []T, fn func(T)) {
	var wg sync.WaitGroup
	errs := make([]error, len(list))
	for i, v := range list {
		wg.Go(func() {
			if err := catch(func() { fn(v) }); err != nil {
				errs[i] = fmt.Errorf("%v: %w", v, err)
			}
		})
	}
	wg.Wait()
	check(errors.Join(errs...))
}
