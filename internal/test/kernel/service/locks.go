//go:build procedures

package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/clatter-go/clatter/consensus/lock"
)

// lock acquires a lock and keeps it, or answers "taken".
func (s *service) lock(ctx context.Context, r request) (string, error) {
	hold, err := s.node.Mutex(r.name).TryLock(ctx)
	if _, taken := errors.AsType[*lock.LockedError](err); taken {
		return "taken", nil
	}
	if err != nil {
		return "", err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.holds[r.name] = hold
	return "ok", nil
}

// held reports whether this node considers its lease on a lock valid.
func (s *service) held(_ context.Context, r request) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hold := s.holds[r.name]
	return strconv.FormatBool(hold != nil && hold.Context().Err() == nil), nil
}
