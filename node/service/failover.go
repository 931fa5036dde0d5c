package service

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/wiring"
)

// Unavailable returns a catalogue whose calls fail with cause. A [Config].Failover yields one for
// a site that cannot be asked, so that Pick and the log can say why. site may be empty, and the
// catalogue need not be closed.
func Unavailable(site string, cause error) *Catalog {
	c := newCatalog(nil, Config{Site: site})
	c.cancel(cmp.Or(cause, consensus.ErrClosed))
	return c
}

// failover yields the snapshots of a service in the failover catalogues, and adds those that cannot
// be read to missed. Such a one delays calls only for the first seconds after its first use.
func (c *Catalog) failover(ctx context.Context, name string, missed *skipped) iter.Seq[*snapshot] {
	return func(yield func(*snapshot) bool) {
		if c.cfg.Failover == nil || (name != allServices && !c.failsOver(name)) {
			return
		}
		for other := range c.cfg.Failover {
			if other == nil || other == c {
				continue
			}
			s, err := other.failoverSnapshot(ctx, name)
			if err != nil {
				*missed = append(*missed, skip{other.cfg.Site, err})
				continue
			}
			if len(s.all) > 0 {
				c.keep(name)
			}
			if !yield(s) {
				return
			}
		}
	}
}

// failsOver reports whether the catalogue's host lets a service use [Config].Failover.
func (c *Catalog) failsOver(name string) bool {
	filter, ok := c.host.(wiring.FailoverFilter)
	return !ok || filter.FailsOver(name)
}

func (c *Catalog) failoverSnapshot(ctx context.Context, name string) (*snapshot, error) {
	if err := c.recentRefusal(name); err != nil {
		return nil, err
	}
	t, err := c.table(name)
	if err != nil {
		return nil, err
	}
	wait, cancel := context.WithDeadline(ctx, t.opened.Add(2*c.late().Stretch(quorumWait)))
	defer cancel()
	s, err := c.snapshot(wait, name)
	if errors.Is(err, consensus.ErrDenied) {
		c.noteRefusal(name, err)
	}
	return s, err
}

// skip is a failover catalogue that could not be read.
type skip struct {
	site string
	err  error
}

type skipped []skip

func (all skipped) refusals() skipped {
	return slices.DeleteFunc(all, func(s skip) bool { return !errors.Is(s.err, consensus.ErrDenied) })
}

func (all skipped) String() string {
	var texts []string
	for _, s := range all {
		text, verdict := "failover", " is not possible: "
		if s.site != "" {
			text += " to site " + display.Name(s.site)
		}
		if errors.Is(s.err, consensus.ErrDenied) {
			verdict = " was refused: "
		}
		texts = append(texts, text+verdict+s.err.Error())
	}
	return strings.Join(texts, "; ")
}

// logSkipped reports a failover that found nothing, at most once a minute for each service.
func (c *Catalog) logSkipped(ctx context.Context, name string, missed skipped) {
	if len(missed) == 0 || errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	warning := &c.existsWarning
	if name != allServices {
		t, err := c.table(name)
		if err != nil {
			return
		}
		warning = &t.warned
	}
	if warning.Allow("failover", time.Minute) {
		c.cfg.Logger.Warn("a service has no healthy instance here, and cannot fail over", "service", cmp.Or(name, "*"), "error", missed.String())
	}
}

// A failover catalogue that refuses a name, as a site does that does not export it, is skipped for
// refusalPause. Otherwise every call would wait for its round trip.
const (
	refusalPause = 30 * time.Second
	maxRefusals  = 4096
)

type refusal struct {
	at  time.Time
	err error
}

func (c *Catalog) recentRefusal(name string) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if r := c.refusals[name]; time.Since(r.at) < refusalPause {
		return r.err
	}
	return nil
}

func (c *Catalog) noteRefusal(name string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusals == nil || len(c.refusals) >= maxRefusals {
		c.refusals = map[string]refusal{}
	}
	c.refusals[name] = refusal{time.Now(), err}
}
