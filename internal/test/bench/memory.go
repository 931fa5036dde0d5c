package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// The rows in this file measure the peak memory of the processes that hold a system's state.

const memoryPayload = 4000 // bytes of a value or payload

// producer is the job's own client of a system.
type producer interface {
	put(ctx context.Context, key string, value []byte) error
	// fill submits so many tasks with random payloads.
	fill(ctx context.Context, tasks int) error
	// backUp returns when the system has saved its whole state.
	backUp(ctx context.Context, r *memoryRun) error
	close() error
}

// memoryRun is a system whose memory is being sampled.
type memoryRun struct {
	*deployment
	producer producer
	samplers sync.WaitGroup // each ends with its process

	mu      sync.Mutex
	peakKiB int
}

func randomPayload() []byte {
	b := make([]byte, memoryPayload)
	_, _ = rand.Read(b) // it never fails
	return b
}

// peakMemory reports the most memory that one server, or one member of an embedded system, had during work.
func peakMemory(options layout, work func(context.Context, *memoryRun) error) measurement {
	return func(ctx context.Context, b *bench) error {
		d, err := b.deploy(ctx, options)
		if err != nil {
			return err
		}
		r := &memoryRun{deployment: d}
		if r.producer, err = b.peer.produce(ctx, d); err != nil {
			return err
		}
		holders := d.all
		if b.peer.serve != nil {
			holders = d.all[:len(d.all)-len(d.apps)]
		}
		for _, p := range holders {
			r.sample(p)
		}
		err = work(ctx, r)
		err = errors.Join(err, r.producer.close(), b.close())
		r.samplers.Wait()
		if err != nil {
			return err
		}
		if r.peakKiB == 0 {
			return errors.New("/proc shows no resident memory")
		}
		return b.report("", float64(r.peakKiB)/1024, "MiB", "")
	}
}

// sample follows a process until it ends. It leaves out the pages of files, which the kernel can reclaim.
func (r *memoryRun) sample(p *process) {
	r.samplers.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ; {
			select {
			case <-p.done:
				return
			case <-tick:
			}
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid)) // it may have ended just now
			_, field, _ := strings.Cut(string(status), "RssAnon:")
			var kiB int
			if _, err := fmt.Sscan(field, &kiB); err == nil {
				r.mu.Lock()
				r.peakKiB = max(r.peakKiB, kiB)
				r.mu.Unlock()
			}
		}
	})
}

func overwriteKeys(ctx context.Context, r *memoryRun) error {
	names := numbered("key/", 100)
	return parallel(len(names), len(names), func(i int) error {
		for range 500 {
			if err := r.producer.put(ctx, names[i], randomPayload()); err != nil {
				return err
			}
		}
		return nil
	})
}

func backUpBacklog(ctx context.Context, r *memoryRun) error {
	if err := r.producer.fill(ctx, 200e6/memoryPayload); err != nil {
		return err
	}
	return r.producer.backUp(ctx, r)
}

func drainBacklog(ctx context.Context, r *memoryRun) error {
	if err := r.producer.fill(ctx, 336e6/memoryPayload); err != nil {
		return err
	}
	if _, err := askAll[None](ctx, r.apps, "Work", nothing, 0); err != nil {
		return err
	}
	return poll(func() (bool, error) { return ask[bool](ctx, r.apps[0], "Finished", None{}, 0) })
}

// poll repeats check until it returns true or fails, which it must do when the job's context ends.
func poll(check func() (bool, error)) error {
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
}
