package main

import (
	"math"
	"slices"
	"time"
)

// sample is a span of time. All hosts have the same clock.
type sample struct {
	Began, Ended time.Time
	Failed       bool
}

type samples []sample

func (s samples) succeeded() samples {
	return slices.DeleteFunc(slices.Clone(s), func(x sample) bool { return x.Failed })
}

// within returns the samples that have ended between two times.
func (s samples) within(from, to time.Time) samples {
	return slices.DeleteFunc(slices.Clone(s), func(x sample) bool { return x.Ended.Before(from) || x.Ended.After(to) })
}

// median returns the median length in seconds, or infinity if there is no sample.
func (s samples) median() float64 {
	if len(s) == 0 {
		return math.Inf(1)
	}
	var lengths []time.Duration
	for _, x := range s {
		lengths = append(lengths, x.Ended.Sub(x.Began))
	}
	slices.Sort(lengths)
	return lengths[len(lengths)/2].Seconds()
}

// gaps returns the spans without a success between two times, in order. The samples must be in the order of their ends.
func (s samples) gaps(from, to time.Time) samples {
	var gaps samples
	for _, x := range s.succeeded().within(from, to) {
		gaps = append(gaps, sample{Began: from, Ended: x.Ended})
		from = x.Ended
	}
	return append(gaps, sample{Began: from, Ended: to})
}

// longest returns the greatest length in seconds.
func (s samples) longest() (seconds float64) {
	for _, x := range s {
		seconds = max(seconds, x.Ended.Sub(x.Began).Seconds())
	}
	return seconds
}
