//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// obey executes the commands in input, one at a time.
func (w *worker) obey(ctx context.Context, input io.Reader) {
	for lines := bufio.NewScanner(input); lines.Scan(); {
		if err := w.execute(ctx, event.Command(lines.Text())); err != nil {
			fail("command "+lines.Text(), err)
		}
		record(event.Event{Kind: event.Done, Key: lines.Text()})
	}
}

func (w *worker) execute(ctx context.Context, c event.Command) error {
	ctx, cancel := context.WithTimeout(ctx, 150*time.Second)
	defer cancel()
	switch c {
	case event.Ballast:
		return w.ballast(ctx)
	case event.Backlog:
		return w.backlog(ctx)
	case event.Digest:
		return w.digest(ctx)
	case event.Backup:
		return w.backup(ctx)
	case event.Restore:
		return w.restore(ctx)
	case event.Quiet:
		w.quiet.Store(true)
		w.writers.Wait()
		return nil
	case event.Final:
		for _, final := range w.finals {
			if err := final(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	return errors.New("unknown command")
}

// ballast overwrites one key until a snapshot is due.
func (w *worker) ballast(ctx context.Context) error {
	value := make([]byte, 1<<20)
	if *smallLog {
		value = value[:64<<10]
	}
	rand.Read(value)
	for range 70 {
		err := until(ctx, func() error {
			_, err := w.node.KV("").Put(ctx, "ballast", value)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
