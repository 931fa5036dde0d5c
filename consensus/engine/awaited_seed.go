package engine

import (
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

const (
	awaitsSeed = "the new cluster serves no calls until its first state is restored"

	// seedPatience is how long a restore may take before the nodes other than the leader log its reason.
	seedPatience = 10 * time.Second
)

// awaitedSeed says why a new cluster has no state yet. It is nil once this node knows of one.
func (e *Engine) awaitedSeed() error {
	if reason := e.seedReason(); reason != "" {
		return errors.New(awaitsSeed + ": " + reason)
	}
	v := e.member()
	if v == nil || !v.Unseeded() {
		return nil
	}
	switch _, leader, _ := v.LeaderStatus(true); {
	case leader == "":
		return nil
	case leader != e.cfg.Name:
		return errors.New(awaitsSeed + "; see the log of its leader, " + leader)
	case e.backupStore.Load() == nil && !v.Position().FromClock:
		return errors.New(awaitsSeed + ", and this node, its leader, has no backup store: restart it with the settings of the others")
	}
	return errors.New(awaitsSeed)
}

// seedReason returns what the leader of a cluster without a state has passed to Explain, or "".
func (e *Engine) seedReason() string {
	v := e.member()
	if v != nil && !v.Unseeded() {
		return ""
	}
	if reason := e.seedDelay.Load(); reason != nil && v != nil && v.Leader() != nil {
		return *reason
	}
	if r := e.reported.Load(); r != nil && time.Since(r.received) < r.late.Stretch(healthValid) {
		return r.seedReason
	}
	return ""
}

// seedLog repeats the leader's reason in the log of another node.
type seedLog struct {
	since time.Time // zero while there is no reason
	lines throttle.Log
}

func (l *seedLog) note(e *Engine) {
	switch reason := e.seedReason(); {
	case reason == "":
		l.since = time.Time{}
	case l.since.IsZero():
		l.since = time.Now()
	case time.Since(l.since) >= seedPatience && l.lines.Allow(reason, time.Minute):
		e.cfg.Logger.Warn("consensus: "+awaitsSeed, "node", e.cfg.Name, "why", reason)
	}
}
