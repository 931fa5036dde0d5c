// Package prom encodes metrics in the Prometheus text format 0.0.4, and keeps counters from decreasing.
package prom

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

// LabelValue makes a label printable. The text format requires UTF-8, and can escape no control
// character but the newline. Any other value keeps its exact text, so that two valid names never
// share a series.
func LabelValue(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) {
		return s
	}
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = display.Text(lines[i])
	}
	return strings.Join(lines, "\n")
}

// Text is an exposition. It takes a family, and then the series of that family.
type Text struct {
	Bytes []byte

	name   string
	labels []string
}

// Family begins a metric with those label names.
func (t *Text) Family(name, help, kind string, labels []string) {
	t.Bytes, t.name, t.labels = fmt.Appendf(t.Bytes, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind), name, labels
}

// Sample adds a series of a counter or gauge. values are those of its labels.
func (t *Text) Sample(values []string, v float64) { t.series("", values, v) }

// Histogram adds the series of a histogram with the buckets of package recorder.
func (t *Text) Histogram(values []string, counts []uint64, sum float64) {
	var total uint64
	for i, count := range counts {
		bound := "+Inf"
		if i < len(recorder.Bounds) {
			bound = strconv.FormatFloat(recorder.Bounds[i].Seconds(), 'f', -1, 64)
		}
		total += count
		t.series("_bucket", values, float64(total), `le="`+bound+`"`)
	}
	t.series("_sum", values, sum)
	t.series("_count", values, float64(total))
}

func (t *Text) series(suffix string, values []string, v float64, more ...string) {
	pairs := make([]string, len(t.labels), len(t.labels)+len(more))
	for i, name := range t.labels {
		pairs[i] = name + `="` + quoter.Replace(values[i]) + `"`
	}
	t.Bytes = append(append(t.Bytes, t.name...), suffix...)
	if pairs = append(pairs, more...); len(pairs) > 0 {
		t.Bytes = append(t.Bytes, "{"+strings.Join(pairs, ",")+"}"...)
	}
	t.Bytes = append(strconv.AppendFloat(append(t.Bytes, ' '), v, 'f', -1, 64), '\n')
}

// quoter writes what may not stand in the value of a label as it is.
var quoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
