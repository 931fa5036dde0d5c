package ui

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

func (d *dashboard) limiters(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "limiters"); err != nil {
		return nil, err
	}
	return searchResult(d.queues.Limiters(ctx, r.Get("prefix"), r.Get("after"), pageSize))
}

// limiter hides the keys like values, because they are often accounts or API tokens.
func (d *dashboard) limiter(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "limiters"); err != nil {
		return nil, err
	}
	l, err := d.queues.Limiter(ctx, r.Get("name"), max(r.Get("start"), r.Get("after")), pageSize)
	if !r.readValues {
		return l.Limiter, err
	}
	return l, err
}

// withLimiter calls do with a handle on a limiter that exists.
func (d *dashboard) withLimiter(ctx context.Context, name string, do func(*limit.Limiter) error) error {
	l, err := d.queues.Limiter(ctx, name, "", 0)
	if err != nil {
		return err
	}
	return do(d.node.Limiter(name, l.Limit()))
}

func (d *dashboard) setLimiter(ctx context.Context, a arguments) (string, error) {
	to, err := inspect.ParseLimiterLimit(a.Rate, a.Burst)
	if err == nil {
		_, err = d.queues.Limiter(ctx, a.Name, "", 0)
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Set limiter %s to %v", display.Text(a.Name), to), d.node.Limiter(a.Name, to).Set(ctx, to)
}

func (d *dashboard) resetLimiterKey(ctx context.Context, a arguments) (string, error) {
	return "Reset a key of limiter " + display.Text(a.Name), d.withLimiter(ctx, a.Name, func(l *limit.Limiter) error { return l.Reset(ctx, a.ID) })
}

func (d *dashboard) deleteLimiter(ctx context.Context, a arguments) (string, error) {
	return "Deleted limiter " + display.Text(a.Name), d.withLimiter(ctx, a.Name, func(l *limit.Limiter) error { return l.Delete(ctx) })
}
