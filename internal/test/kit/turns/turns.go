// Package turns compares ways to do the same work on a machine that others use, too. It is for
// benchmarks.
//
// Two benchmarks that run one after the other meet two different machines. Here the rivals take
// short turns in random order, so that each meets all of the noise, and what counts is a quantile
// of their turns and not the mean: others can only slow a turn down.
package turns

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Way is one way to do the work of a turn.
type Way struct {
	Name string
	Turn func()
	Less int // it does a turn with so many times fewer pieces, because it is that slow; default 1
}

// Times is what a piece of work took in each turn of one way, in ns, the shortest first.
type Times []float64

// P10 is the time that a tenth of the turns stayed below. The shortest of all would be luck, where
// two threads have to meet.
func (t Times) P10() float64 { return t[len(t)/10] }

// Median is the time that half of the turns stayed below.
func (t Times) Median() float64 { return t[len(t)/2] }

// Take gives each way one turn of so many pieces of work for each op of b.
func Take(b *testing.B, pieces int, ways ...Way) []Times {
	took := make([]Times, len(ways))
	for b.Loop() {
		for _, i := range rand.Perm(len(ways)) {
			began := time.Now()
			ways[i].Turn()
			took[i] = append(took[i], float64(time.Since(began))/float64(pieces/max(1, ways[i].Less)))
		}
	}
	for i, way := range ways {
		slices.Sort(took[i])
		b.ReportMetric(took[i].P10(), "ns-"+way.Name)
	}
	b.ReportMetric(0, "ns/op") // the sum of all ways says nothing
	return took
}

// Compare is Take, and reports how many times as fast as each of the others the first way is: by
// p10, and by the median.
func Compare(b *testing.B, pieces int, ways ...Way) []Times {
	took := Take(b, pieces, ways...)
	for i := 1; i < len(ways); i++ {
		b.ReportMetric(took[i].P10()/took[0].P10(), "x-"+ways[i].Name)
		b.ReportMetric(took[i].Median()/took[0].Median(), "x-p50-"+ways[i].Name)
	}
	return took
}
