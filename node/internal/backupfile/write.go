// Package backupfile writes and reads the file format of a backup.
package backupfile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// A backup is one line of text for people and programs, the state, and the SHA-256 of both.
//
//	clatter backup 1 {"cluster":"orders","index":812,"revision":355,"time":"2026-03-01T04:00:00Z","bytes":70312}
const magic = "clatter backup 1 "

// Head is the JSON of the first line.
type Head struct {
	Cluster  string    `json:"cluster"`
	Index    uint64    `json:"index"` // of the last entry of the log that is in it
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	Bytes    int64     `json:"bytes"` // of the state

	// Version is the cluster version of the state, for people. It is left out for version 1.
	Version int `json:"version,omitempty"`
}

const (
	maxHead  = 4 << 10  // bytes of the first line
	maxState = 16 << 30 // the cluster accepts 8 GiB
	chunk    = 1 << 20  // bytes between two looks at ctx
)

// Target returns the writer for a state of that index, revision and size.
type Target = func(index uint64, rev command.Rev, size int64) (io.Writer, error)

// Write writes a backup of the state that source supplies, and returns its log index. A zero taken stands
// for the moment at which the state begins to arrive.
func Write(ctx context.Context, w io.Writer, cluster string, taken time.Time, source func(context.Context, Target) error) (uint64, error) {
	out := &writer{ctx: ctx, to: w, sum: sha256.New()}
	err := source(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
		out.head = Head{Cluster: cluster, Index: index, Revision: uint64(rev), Time: cmp.Or(taken, time.Now()).UTC(), Bytes: size}
		return out, nil
	})
	if err == nil {
		_, err = w.Write(out.sum.Sum(nil))
	}
	return out.head.Index, err
}

// InMemory is the source of a state that is in memory.
func InMemory(index uint64, rev command.Rev, state []byte) func(context.Context, Target) error {
	return func(_ context.Context, to Target) error {
		w, err := to(index, rev, int64(len(state)))
		if err == nil {
			_, err = w.Write(state)
		}
		return err
	}
}

// writer puts the first line before a state, and computes the checksum. It looks at ctx between
// parts, because the destination may be slow.
type writer struct {
	ctx   context.Context
	to    io.Writer
	head  Head
	sum   hash.Hash
	begun bool
}

func (w *writer) Write(state []byte) (n int, err error) {
	both := io.MultiWriter(w.to, w.sum)
	if !w.begun {
		w.begun = true
		if v, err := command.VersionOf(state); err == nil && v > version.First {
			w.head.Version = int(v)
		}
		line, err := json.Marshal(w.head)
		if err != nil {
			return 0, err
		}
		if _, err := fmt.Fprintf(both, "%s%s\n", magic, line); err != nil {
			return 0, err
		}
	}
	for part := range slices.Chunk(state, chunk) {
		if w.ctx.Err() != nil {
			return n, context.Cause(w.ctx)
		}
		if _, err := both.Write(part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}
