package saga

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestStuckAfterDoesNotDependOnTheWorkersClocks(t *testing.T) {
	for name, offsets := range map[string][]time.Duration{"equal": {0}, "set back": {-24 * time.Hour}, "skewed": {0, -5 * time.Minute}} {
		var r record
		var took time.Duration
		start := time.Now()
		r.block("no such step", start, time.Hour)
		for i := 0; !r.Stuck; i++ {
			took += blockedPause * 3 / 4
			r.block("no such step", start.Add(took+offsets[i%len(offsets)]), time.Hour)
		}
		assert.InDelta(t, 60, took.Minutes(), 1, name)
	}
}
