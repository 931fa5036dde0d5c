package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	maxFailures    = 5   // that a task keeps
	maxFailureText = 512 // bytes of each
	maxNote        = 256 // bytes of TaskProgress.Note
)

// attemptLog is kept only for tasks that have failed or reported progress.
type attemptLog struct {
	Failures []command.TaskFailure // the oldest first
	Progress command.TaskProgress
	Losses   *lossRecord // kept here because every loss is also a failure
}

// Fields codes it for a snapshot.
func (l *attemptLog) Fields(k *codec.Coder) {
	codec.List(k, &l.Failures)
	l.Progress.Fields(k)
	if k.Has(version.Fifth) && codec.Optional(k, &l.Losses) {
		l.Losses.Fields(k)
	}
}

// Size returns about the bytes of a log, which may be nil.
func (l *attemptLog) Size() uint64 {
	if l == nil {
		return 0
	}

	n := len(l.Progress.Note) + l.Losses.size()
	for _, f := range l.Failures {
		n += 48 + len(f.Node) + len(f.Err)
	}
	return uint64(n)
}

// AddFailure records the error of an attempt. It replaces the oldest one if the log is full or memory is short.
func (l *attemptLog) AddFailure(f command.TaskFailure, short bool) {
	if len(l.Failures) >= maxFailures || (len(l.Failures) > 0 && short) {
		l.Failures = slices.Delete(l.Failures, 0, 1)
	}
	f.Err = table.Prefix(f.Err, maxFailureText)
	l.Failures = append(l.Failures, f)
}

// SetProgress records what a handler has reported.
func (l *attemptLog) SetProgress(p command.TaskProgress) {
	p.Note = table.Prefix(p.Note, maxNote)
	l.Progress = p
}
