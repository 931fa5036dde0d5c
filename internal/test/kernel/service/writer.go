//go:build procedures

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// write continues the numbered keys below the node's name in the background, and prints each acknowledgement.
func (s *service) write(ctx context.Context, _ request) (string, error) {
	last, err := s.consecutiveKeys(ctx, s.node.Name())
	if err != nil {
		return "", err
	}

	s.writers.Go(func() {
		for s.life.Err() == nil {
			if s.writeNumber(last+1) == nil {
				last++
				fmt.Printf("@ACK %s %d .\n", s.node.Name(), last)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	return "ok", nil
}

func (s *service) writeNumber(number int) error {
	ctx, cancel := context.WithTimeout(s.life, 20*time.Second)
	defer cancel()
	keys := s.node.KV("")

	// These values make the log grow, while the state stays small.
	if _, err := keys.Put(ctx, numberedKey("padding", number%8), noise(rand.N(40000))); err != nil {
		return err
	}
	_, err := keys.Put(ctx, numberedKey(s.node.Name(), number), nil)
	return err
}

// written counts the keys of write.
func (s *service) written(ctx context.Context, _ request) (string, error) {
	return s.count(ctx, request{name: s.node.Name()})
}
