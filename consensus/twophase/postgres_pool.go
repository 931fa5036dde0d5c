package twophase

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// starvedAfter is how long the second phase waits for a full pool before it exceeds the limit,
	// by up to maxOverflow connections.
	starvedAfter = 250 * time.Millisecond
	maxOverflow  = 3

	// spareLifetime is how often the spare connection passes through the pool, whose rules may retire it.
	spareLifetime = time.Minute
)

// checkOut takes a connection from a pool, and returns when ctx ends even if the driver does not.
// An urgent call does not stay behind a full pool, whose users may all wait for the locks of the
// branch that it is to finish.
func checkOut(ctx context.Context, db *sql.DB, urgent bool) (*connection, error) {
	type result struct {
		conn *connection
		err  error
	}

	// The channel is unbuffered, so that an attempt whose connection nobody takes releases it.
	results := make(chan result)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	attempt := func() {
		var r result
		r.err = protect(func() (err error) {
			r.conn, err = connect(ctx, db)
			return err
		})

		select {
		case results <- r:
		case <-ctx.Done():
			if r.err == nil {
				r.conn.release(ctx)
			}
		}
	}

	go attempt()
	var starved <-chan time.Time
	if urgent {
		starved = time.Tick(starvedAfter)
	}

	for {
		select {
		case r := <-results:
			return r.conn, r.err
		case <-starved:
			overflow(ctx, db, attempt)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// overflowing keeps participants that share a pool from taking a raised limit for the application's.
var overflowing sync.Mutex

// overflow raises the limit of a full pool until attempt has begun to connect. database/sql gives the
// new slot to the next caller instead of a waiting one, and closes the surplus connection after use.
func overflow(ctx context.Context, db *sql.DB, attempt func()) {
	overflowing.Lock()
	defer overflowing.Unlock()
	was := db.Stats()
	limit, raised := was.MaxOpenConnections, was.OpenConnections+1
	if limit == 0 || was.InUse < limit || raised > limit+maxOverflow {
		return
	}
	db.SetMaxOpenConns(raised)
	go attempt()
	for range 50 {
		if !wait.Sleep(ctx, time.Millisecond) || db.Stats().OpenConnections >= raised {
			break
		}
	}
	if db.Stats().MaxOpenConnections == raised {
		db.SetMaxOpenConns(limit)
	}
}

// finishingPool has the connections that list, finish and verify branches.
type finishingPool struct {
	db *sql.DB

	// A pool without a limit can use up the server's connections, so a recoverer keeps a spare one.
	mu         sync.Mutex
	recoverers int
	spare      *connection
	renewed    time.Time
}

// reserve keeps a spare connection until release is called.
func (p *finishingPool) reserve(ctx context.Context) (release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recoverers++
	return func() {
		p.mu.Lock()
		p.recoverers--
		p.mu.Unlock()
		if c, _ := p.takeSpare(); c != nil {
			p.put(ctx, c)
		}
	}
}

func (p *finishingPool) takeSpare() (c *connection, old bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if old = time.Since(p.renewed) > spareLifetime; old {
		p.renewed = time.Now()
	}
	c, p.spare = p.spare, nil
	return c, old
}

func (p *finishingPool) get(ctx context.Context) (*connection, error) {
	if c, old := p.takeSpare(); c != nil && !old {
		return c, nil
	} else if c != nil {
		c.release(ctx)
	}
	return checkOut(ctx, p.db, true)
}

func (p *finishingPool) put(ctx context.Context, c *connection) {
	keep := !c.broken.Load() && p.db.Stats().MaxOpenConnections == 0
	p.mu.Lock()
	if keep = keep && p.recoverers > 0 && p.spare == nil; keep {
		p.spare = c
	}
	p.mu.Unlock()
	if !keep {
		c.release(ctx)
	}
}

// with calls fn, which must be repeatable, with a connection. It skips those that have gone stale.
func (p *finishingPool) with(ctx context.Context, fn func(*connection) error) error {
	for stale := p.db.Stats().Idle + 1; ; stale-- {
		c, err := p.get(ctx)
		if err != nil {
			return err
		}
		stop := c.watch(ctx)
		err = fn(c)
		stop()
		if err == nil || refused(err) {
			p.put(ctx, c)
			return err
		}
		// After a mismatch the next connection may lead to the right server, but the pool is not emptied for it.
		c.discard()
		if stale == 0 || ctx.Err() != nil || errors.Is(err, errMismatch) {
			return err
		}
	}
}

// dropIdle closes the idle connections. If they have all fallen silent, each would cost a timeout.
func (p *finishingPool) dropIdle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), overdue/4)
	defer cancel()
	inParallel(p.db.Stats().Idle, func(int) error {
		c, err := checkOut(ctx, p.db, false)
		if err == nil {
			c.discard()
		}
		return err
	})
}
