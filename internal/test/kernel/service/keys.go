//go:build procedures

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/clatter-go/clatter/consensus/kv"
)

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	source := rand.NewPCG(rand.Uint64(), rand.Uint64())
	b := make([]byte, 0, size+8)
	for len(b) < size {
		b = binary.LittleEndian.AppendUint64(b, source.Uint64())
	}
	return b[:size]
}

func numberedKey(name string, number int) string {
	return fmt.Sprintf("%s/%06d", name, number)
}

// put writes keys below the name one after another, numbered from 1.
func (s *service) put(ctx context.Context, r request) (string, error) {
	var options []kv.PutOption
	if r.period > 0 {
		options = append(options, kv.TTL(r.period))
	}

	for i := range r.count {
		if _, err := s.node.KV("").Put(ctx, numberedKey(r.name, i+1), noise(r.bytes), options...); err != nil {
			return "", err
		}
	}
	return "ok", nil
}

// has reports whether the first key below the name exists.
func (s *service) has(ctx context.Context, r request) (string, error) {
	_, err := s.node.KV("").Get(ctx, numberedKey(r.name, 1))
	if errors.Is(err, kv.ErrNotFound) {
		return "false", nil
	}
	return "true", err
}

func (s *service) count(ctx context.Context, r request) (string, error) {
	count, err := s.consecutiveKeys(ctx, r.name)
	return strconv.Itoa(count), err
}

// consecutiveKeys counts the numbered keys below the name, up to the first gap.
func (s *service) consecutiveKeys(ctx context.Context, name string) (int, error) {
	count := 0
	for entry, err := range s.node.KV("").Scan(ctx, name+"/") {
		if err != nil || entry.Key != numberedKey(name, count+1) {
			return count, err
		}
		count++
	}
	return count, nil
}
