package inspect

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// Limits are [workqueue.Overrides] as an operator types them. An empty field is left as it is.
type Limits struct {
	Concurrency       string `json:"concurrency"` // a number, or "unlimited"
	ConcurrencyPerKey string `json:"concurrency_per_key"`
	Rate              string `json:"rate"` // such as "10/s", "100/5m" or "unlimited"
	Burst             string `json:"burst"`
	RatePerKey        string `json:"rate_per_key"`
	BurstPerKey       string `json:"burst_per_key"`
	MaxReadyPerKey    string `json:"max_ready_per_key"`
}

const burstPerKey = "burst per key"

func (l Limits) parse() (o workqueue.Overrides, err error) {
	if o.Concurrency, err = parseLimit("concurrency", l.Concurrency); err != nil {
		return o, err
	}
	if o.ConcurrencyPerKey, err = parseLimit("concurrency per key", l.ConcurrencyPerKey); err != nil {
		return o, err
	}
	if o.MaxReadyPerKey, err = parseLimit("max ready per key", l.MaxReadyPerKey); err != nil {
		return o, err
	}
	if o.Rate, err = parseRateAndBurst("", l.Rate, l.Burst); err != nil {
		return o, err
	}
	if o.RatePerKey, err = parseRateAndBurst(" per key", l.RatePerKey, l.BurstPerKey); err != nil {
		return o, err
	}

	if o == (workqueue.Overrides{}) {
		return o, invalid("give a rate, a concurrency or a limit per key")
	}
	return o, nil
}

// parseRateAndBurst reads a rate with its burst. scope follows their names in an error.
func parseRateAndBurst(scope, rate, burst string) (r workqueue.Rate, err error) {
	if r, err = parseRate("rate"+scope, rate); err != nil {
		return r, err
	}

	r.Burst, err = parseLimit("burst"+scope, burst)
	if r.Burst != 0 && r.Per == 0 {
		return r, invalid("a burst%s needs a rate%s, such as 10/s", scope, scope)
	}
	return r, err
}

func parseLimit(what, text string) (int, error) {
	text = strings.TrimSpace(text)
	switch n, err := strconv.Atoi(text); {
	case text == "":
		return 0, nil
	case strings.EqualFold(text, "unlimited"):
		return workqueue.Unlimited, nil
	case err != nil || n < 1:
		return 0, invalid(`%s %s: use a whole number above 0, or "unlimited"; to start no tasks, pause the queue`, what, display.Quote(text))
	default:
		return n, nil
	}
}

var ratePeriods = map[string]time.Duration{
	"s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "1d": 24 * time.Hour, "day": 24 * time.Hour,
}

func parseRate(what, text string) (r workqueue.Rate, err error) {
	starts, period, hasPeriod := strings.Cut(text, "/")
	r.Starts, err = parseLimit(what, starts)
	counted := r.Starts != 0 && r.Starts != workqueue.Unlimited
	if err == nil && !counted && !hasPeriod {
		return r, nil
	}
	period = strings.TrimSpace(period)
	r.Per = ratePeriods[period]
	if r.Per == 0 {
		r.Per, err = time.ParseDuration(period)
	}
	if err != nil || r.Per <= 0 || !counted {
		return r, invalid(`%s %s: give the starts and a period with its unit, such as 10/s, 100/5m or 1000/day, or "unlimited"; `+
			"to start no tasks, pause the queue", what, display.Quote(text))
	}
	return r, nil
}

// Override sets limits that take precedence over the Config of every process.
func (in *Inspector) Override(ctx context.Context, queue string, l Limits) error {
	o, err := l.parse()
	if err != nil {
		return err
	}
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error {
		stats, err := q.Stats(ctx)
		if err != nil {
			return err
		}

		old := stats.Settings
		if err := cmp.Or(checkDefaultBurst("burst", old.Rate, o.Rate), checkDefaultBurst(burstPerKey, old.RatePerKey, o.RatePerKey)); err != nil {
			return err
		}
		return q.Override(ctx, o)
	})
}

// checkDefaultBurst refuses a rate without a burst if its default would replace a smaller burst that was chosen.
func checkDefaultBurst(what string, old, to workqueue.Rate) error {
	if to.Per == 0 || to.Burst != 0 {
		return nil
	}

	chosen := old.Per > 0 && old.Burst < defaultBurst(old)
	if burst := defaultBurst(to); chosen && burst > old.Burst {
		return invalid("the %s would rise from %d to %d: give the %s too", what, old.Burst, burst, what)
	}
	return nil
}

// defaultBurst returns the starts of half a second.
func defaultBurst(r workqueue.Rate) int { return int(float64(r.Starts) / r.Per.Seconds() / 2) }

// ResetOverrides removes all that Override has set.
func (in *Inspector) ResetOverrides(ctx context.Context, queue string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.ResetOverrides(ctx) })
}

// Overridden says which settings an operator has overridden.
type Overridden struct {
	Concurrency       bool `json:"concurrency"`
	ConcurrencyPerKey bool `json:"concurrency_per_key"`
	Rate              bool `json:"rate"`
	RatePerKey        bool `json:"rate_per_key"`
	MaxReadyPerKey    bool `json:"max_ready_per_key"`
}

func overriddenBy(o workqueue.Overrides) Overridden {
	return Overridden{
		Concurrency: o.Concurrency != 0, ConcurrencyPerKey: o.ConcurrencyPerKey != 0, Rate: o.Rate.Starts != 0,
		RatePerKey: o.RatePerKey.Starts != 0, MaxReadyPerKey: o.MaxReadyPerKey != 0,
	}
}
