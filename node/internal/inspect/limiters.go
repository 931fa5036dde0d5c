package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
)

// ErrNoLimiter says that the cluster stores no limiter of a name.
var ErrNoLimiter = errors.New("no such limiter")

// Limiter is a rate limiter with its stored limit.
type Limiter struct {
	Name     string        `json:"name"`
	Rate     float64       `json:"rate"`
	Per      time.Duration `json:"per_ns"`
	RateText string        `json:"rate_text"` // such as "100/day"
	Burst    int           `json:"burst"`
	Keys     int           `json:"keys"` // whose bucket is not full
}

// Limit returns the limit for a handle on the limiter.
func (l Limiter) Limit() limit.Limit { return limit.Limit{Rate: l.Rate, Per: l.Per, Burst: l.Burst} }

// limiterOf picks the shortest usual period with a whole rate. The cluster stores a reduced fraction.
func limiterOf(e command.LimiterEntry) Limiter {
	l := Limiter{Name: e.Name, Rate: float64(e.Limit.Tokens), Per: time.Duration(e.Limit.Span), Burst: int(e.Limit.Burst), Keys: int(e.Buckets)}
	if l.Per > 0 && l.Per < time.Millisecond && time.Second%l.Per != 0 { // which a Limit would refuse
		times := int64((time.Millisecond + l.Per - 1) / l.Per)
		l.Rate, l.Per = l.Rate*float64(times), time.Duration(int64(l.Per)*times)
	}
	period := l.Per.String()
	for _, unit := range []string{"s", "min", "hour", "day"} {
		if per := ratePeriods[unit]; l.Per > 0 && per%l.Per == 0 {
			l.Rate, l.Per, period = l.Rate*float64(per/l.Per), per, unit
			break
		}
	}
	l.RateText = fmt.Sprintf("%.0f/%s", l.Rate, period)
	return l
}

// Bucket is a key of a limiter, with its tokens.
type Bucket struct {
	Key    string `json:"key"`
	Free   uint64 `json:"free"`
	Leased uint64 `json:"leased"`
}

// Limiters returns one page of the limiters with a prefix. next is the after of the next page, or "".
func (in *Inspector) Limiters(ctx context.Context, prefix, after string, most int) (rows []Limiter, next string, err error) {
	page, err := in.read(ctx, ask.Limiters(prefix, after, uint64(most)))
	if err != nil {
		return nil, "", fmt.Errorf("list limiters: %w", err)
	}
	rows = []Limiter{}
	for _, e := range page.Limiters {
		rows = append(rows, limiterOf(e))
		if page.More {
			next = e.Name
		}
	}
	return rows, next, nil
}

// LimiterKeys is a limiter with one page of its keys.
type LimiterKeys struct {
	Limiter
	Buckets []Bucket `json:"buckets"`
	Next    string   `json:"next"` // the first key of the next page, or ""
}

// Limiter reads a limiter and at most that many of its keys in use, from the key start on.
func (in *Inspector) Limiter(ctx context.Context, name, start string, most int) (LimiterKeys, error) {
	if why := command.NameProblem(name); why != "" {
		return LimiterKeys{}, invalid("limiter %s", why)
	}
	page, err := in.read(ctx, ask.Buckets(name, start, uint64(most)+1, time.Now()))
	if errors.Is(err, ask.ErrNotFound) {
		err = ErrNoLimiter
	}
	if err != nil {
		return LimiterKeys{}, fmt.Errorf("limiter %s: %w", display.Quote(name), err)
	}
	l := LimiterKeys{Limiter: limiterOf(page.Limiter), Buckets: []Bucket{}}
	for i, b := range page.Buckets {
		if i == most || (page.More && i == len(page.Buckets)-1) {
			l.Next = b.Key
			break
		}
		l.Buckets = append(l.Buckets, Bucket(b))
	}
	return l, nil
}

// ParseLimiterLimit reads a rate such as "100/day", and a burst that defaults to the rate's number.
func ParseLimiterLimit(rate, burst string) (limit.Limit, error) {
	r, err := parseRate("rate", rate)
	if err != nil || r.Per == 0 {
		return limit.Limit{}, invalid("rate %s: give a whole number without separators and a period, such as 10/s, 100/5m or 1000/day", display.Quote(rate))
	}
	size := int64(r.Starts)
	if burst != "" {
		if size, err = ParseWhole("burst", burst); err == nil && (size < 1 || size > 1e9) {
			err = invalid("burst %d: use 1 to 1000000000", size)
		}
	}
	return limit.Limit{Rate: float64(r.Starts), Per: r.Per, Burst: int(size)}, err
}
