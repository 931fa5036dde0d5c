package queuetype

import "time"

// Schedule says when a task is due. Next returns the first tick after a time, and the zero
// time if there is none; the same on all nodes, whatever their clocks and time zones. See
// workqueue.Every, and package cron for crontab lines. A schedule with a String method is shown by it.
type Schedule interface {
	Next(after time.Time) time.Time
}

// CatchUp says what becomes of ticks that came while no node could submit them: none ran, or
// the cluster had no quorum.
type CatchUp uint8

const (
	// RunOnce submits one task for all that were missed, that of the last tick.
	RunOnce CatchUp = iota
	// SkipMissed submits the last tick only if it is less than a minute old. A change of leader
	// takes less, so that no tick is lost to one.
	SkipMissed
	// RunAll submits a task for each.
	RunAll
)
