package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// Indefinitely is the length of a pause that lasts until the key is resumed.
const Indefinitely time.Duration = math.MaxInt64

// FairKey describes one fair key of a queue; see [workqueue.KeyStats].
type FairKey struct {
	Key       string `json:"key"`
	Unstarted int    `json:"unstarted"`
	Running   int    `json:"running"`
	Dead      int    `json:"dead"`
	Full      bool   `json:"full"` // its cap refuses new tasks

	Paused      bool      `json:"paused"`
	PausedUntil time.Time `json:"paused_until,omitzero"` // zero if the pause has no end

	Overrides KeyOverrides `json:"overrides,omitzero"`
}

// PausedIndefinitely reports whether only a resume ends the key's pause.
func (k *FairKey) PausedIndefinitely() bool { return k.Paused && k.PausedUntil.IsZero() }

// KeyOverrides are the limits that a key has in place of those in [Settings]. A zero value lifts the limit.
type KeyOverrides struct {
	Concurrency *int  `json:"concurrency_per_key,omitzero"`
	Rate        *Rate `json:"rate_per_key,omitzero"`
	MaxReady    *int  `json:"max_ready_per_key,omitzero"`
}

// Rate is a [workqueue.Rate]. Its zero value is no limit.
type Rate struct {
	Starts int           `json:"starts"`
	Per    time.Duration `json:"per_ns"`
	Burst  int           `json:"burst"`
}

func rateOf(r workqueue.Rate) Rate { return Rate{Starts: r.Starts, Per: r.Per, Burst: r.Burst} }

// FairKeys are the keys of a queue that have the most unfinished and dead tasks, the largest first.
type FairKeys struct {
	Keys  []FairKey `json:"keys"`
	Total int       `json:"total"` // keys that have such tasks, a pause or an override
}

func fairKeyOf(m *command.FairKeyStats) FairKey {
	k := FairKey{
		Key: m.Key, Unstarted: int(m.Unstarted), Running: int(m.Running), Dead: int(m.Dead),
		Full: m.Full, Paused: m.PausedUntil != 0,
	}
	if m.PausedUntil != math.MaxInt64 {
		k.PausedUntil = timeOf(m.PausedUntil)
	}

	own := &m.Override
	if own.Set&command.SetMaxPerKey != 0 {
		k.Overrides.Concurrency = new(int(own.MaxRunning))
	}
	if own.Set&command.SetKeyRate != 0 {
		k.Overrides.Rate = &Rate{Starts: int(own.Starts), Per: time.Duration(own.Per), Burst: int(own.Burst)}
	}
	if own.Set&command.SetMaxReadyPerKey != 0 {
		k.Overrides.MaxReady = new(int(own.MaxReady))
	}
	return k
}

// FairKeys returns the largest keys of a queue, at most [command.MaxListedKeys].
func (in *Inspector) FairKeys(ctx context.Context, queue string) (FairKeys, error) {
	m, err := in.read(ctx, ask.FairKeys(queue))
	if err != nil {
		return FairKeys{}, fmt.Errorf("list the keys of %s: %w", display.Quote(queue), err)
	}

	list := FairKeys{Keys: make([]FairKey, len(m.Keys)), Total: int(m.Total)}
	for i := range m.Keys {
		list.Keys[i] = fairKeyOf(&m.Keys[i])
	}
	if list.Total == 0 {
		return list, in.exists(ctx, queue)
	}
	return list, nil
}

// FairKey describes one key. A key that the queue does not know has no tasks.
func (in *Inspector) FairKey(ctx context.Context, queue, key string) (FairKey, error) {
	if err := in.exists(ctx, queue); err != nil {
		return FairKey{}, err
	}

	m, err := in.read(ctx, ask.FairKey(queue, key))
	if err != nil {
		return FairKey{}, fmt.Errorf("key %s of %s: %w", display.Quote(key), display.Quote(queue), err)
	}
	return fairKeyOf(&m), nil
}

// OverrideKey changes limits of one key. Like [Inspector.Override], and unlike [workqueue.Queue.OverrideKey], it keeps
// those that l leaves empty.
func (in *Inspector) OverrideKey(ctx context.Context, queue, key string, l Limits) error {
	o, err := l.parse()
	if err != nil {
		return err
	}

	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error {
		old, err := q.KeyStats(ctx, key)
		if err != nil {
			return err
		}
		all, err := q.Stats(ctx)
		if err != nil {
			return err
		}
		if err := checkDefaultBurst(burstPerKey, cmp.Or(old.Overrides.RatePerKey, all.Settings.RatePerKey), o.RatePerKey); err != nil {
			return err
		}

		o.ConcurrencyPerKey = cmp.Or(o.ConcurrencyPerKey, old.Overrides.ConcurrencyPerKey)
		o.RatePerKey = cmp.Or(o.RatePerKey, old.Overrides.RatePerKey)
		o.MaxReadyPerKey = cmp.Or(o.MaxReadyPerKey, old.Overrides.MaxReadyPerKey)
		return q.OverrideKey(ctx, key, o)
	})
}

// ResetKey removes the limits that a key has of its own.
func (in *Inspector) ResetKey(ctx context.Context, queue, key string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error {
		return q.OverrideKey(ctx, key, workqueue.Overrides{})
	})
}

// PauseKey keeps the tasks of a key from starting, for at least d.
func (in *Inspector) PauseKey(ctx context.Context, queue, key string, d time.Duration) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.PauseKey(ctx, key, d) })
}

// ResumeKey ends the pause of a key.
func (in *Inspector) ResumeKey(ctx context.Context, queue, key string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.ResumeKey(ctx, key) })
}

// DeleteKey removes all that a queue has of a key.
func (in *Inspector) DeleteKey(ctx context.Context, queue, key string) error {
	return in.withExisting(ctx, queue, func(q *workqueue.Queue[rawPayload]) error { return q.DeleteKey(ctx, key) })
}
