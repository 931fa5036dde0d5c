//go:build procedures

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

func (s *service) ready(ctx context.Context, _ request) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return "ok", s.node.Ready(ctx)
}

func (s *service) leader(ctx context.Context, _ request) (string, error) {
	status, err := s.node.Status(ctx)
	return status.Leader, err
}

func (s *service) term(ctx context.Context, _ request) (string, error) {
	status, err := s.node.Status(ctx)
	return fmt.Sprint(status.Term), err
}

func (s *service) tolerates(ctx context.Context, _ request) (string, error) {
	status, err := s.node.Status(ctx)
	return fmt.Sprint(status.Tolerates), err
}

// metric returns the first sample of the metric whose name ends with the given one.
func (s *service) metric(ctx context.Context, r request) (string, error) {
	metrics, err := s.node.Metrics(ctx)
	for _, m := range metrics {
		if strings.HasSuffix(m.Name, r.name) && len(m.Samples) > 0 {
			return strconv.FormatFloat(m.Samples[0].Value, 'f', -1, 64), nil
		}
	}
	return "none", err
}
