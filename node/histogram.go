package node

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

// Histogram is a distribution of durations.
type Histogram struct {
	// Counts[i] is the number of durations up to HistogramBounds()[i] and above the bound before it.
	// The last element counts those above every bound.
	Counts [15]uint64 `json:"counts"`
	Sum    float64    `json:"sum_seconds"`
}

// HistogramBounds returns the 14 upper bounds of a histogram's buckets, from 250 µs to 30 minutes.
func HistogramBounds() []time.Duration { return slices.Clone(recorder.Bounds[:]) }

func histogramOf(live *recorder.Histogram) (h Histogram) {
	h.Counts, h.Sum = live.Load()
	return h
}

// Count returns the number of durations.
func (h Histogram) Count() (n uint64) {
	for _, count := range h.Counts {
		n += count
	}
	return n
}

// Add returns the durations of both histograms.
func (h Histogram) Add(other Histogram) Histogram {
	for i, count := range other.Counts {
		h.Counts[i] += count
	}
	h.Sum += other.Sum
	return h
}

// Sub returns the durations that were added since an earlier reading. If a count has fallen, as
// after a restart of the node, it returns h.
func (h Histogram) Sub(earlier Histogram) Histogram {
	since := Histogram{Sum: max(h.Sum-earlier.Sum, 0)}
	for i, count := range earlier.Counts {
		if count > h.Counts[i] {
			return h
		}
		since.Counts[i] = h.Counts[i] - count
	}
	return since
}

// Quantile estimates the q-quantile, for q from 0 to 1, by linear interpolation within its bucket,
// as Prometheus does. It is 0 for an empty histogram and never exceeds the highest bound.
func (h Histogram) Quantile(q float64) time.Duration {
	total := h.Count()
	if total == 0 {
		return 0
	}
	rank := min(max(q, 0), 1) * float64(total)
	var lower time.Duration
	for i, upper := range recorder.Bounds {
		count := float64(h.Counts[i])
		if count > 0 && rank <= count {
			return lower + time.Duration(float64(upper-lower)*rank/count)
		}
		rank, lower = rank-count, upper
	}
	return lower
}
