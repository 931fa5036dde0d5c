package ui

import (
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
)

const (
	maxElections = 500 // with a history
	maxTerms     = 20  // of one election
)

// term is one leadership of an election.
type term struct {
	Leader string     `json:"leader"`
	Epoch  lock.Token `json:"epoch,string"`
	Since  time.Time  `json:"since"`
	Until  time.Time  `json:"until,omitzero"`   // zero while it lasts
	Lost   bool       `json:"lost,omitempty"`   // it expired or was revoked
	Missed int        `json:"missed,omitempty"` // leaderships after it that began and ended between two samples
}

type electionHistory struct {
	known         bool
	epoch         lock.Token
	changes, lost int
	terms         []term
}

// termLog derives the history of elections from samples.
type termLog struct {
	events *eventLog

	mu        sync.Mutex
	elections recent[electionHistory]
}

func (l *termLog) observe(e election.Info) {
	l.mu.Lock()
	defer l.mu.Unlock()

	h := l.elections.use(e.Name)
	if e.Epoch < h.epoch || (e.Epoch == h.epoch && e.Changes < h.changes) {
		return // an older sample that arrives late
	}

	ended, lost := e.Changes-h.changes, e.Lost-h.lost
	var last *term
	if len(h.terms) > 0 {
		last = &h.terms[len(h.terms)-1]
	}

	if last != nil && last.Until.IsZero() && (e.Leader == "" || e.Epoch != last.Epoch) {
		// Several terms may have ended between two samples. This one is known to be lost only if all were.
		last.Until, last.Lost = time.Now(), lost > 0 && lost >= ended
		if e.Leader != "" && e.Since.Before(last.Until) && e.Since.After(last.Since) {
			last.Until = e.Since
		}
		ended--
		if e.Leader == "" {
			l.events.add("election", levelWarn, "Election %s has no leader", e.Name)
		}
	}
	if last != nil {
		last.Missed += max(ended, 0)
	}

	if e.Leader != "" && (last == nil || e.Epoch != last.Epoch) {
		h.terms = appendBounded(h.terms, term{Leader: e.Leader, Epoch: e.Epoch, Since: e.Since}, maxTerms)
		// The first sample shows a leader, but not a change of leader.
		if h.known {
			l.events.add("election", levelInfo, "%s leads election %s with epoch %d", e.Leader, e.Name, e.Epoch)
		}
	}

	h.known, h.epoch, h.changes, h.lost = true, e.Epoch, e.Changes, e.Lost
}

// of returns the terms of an election, the newest first.
func (l *termLog) of(name string) []term {
	l.mu.Lock()
	defer l.mu.Unlock()
	terms := slices.Clone(l.elections.get(name).terms)
	slices.Reverse(terms)
	return terms
}
