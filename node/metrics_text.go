package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
)

// exposition collects metrics: a family, and then its samples.
type exposition []Metric

func (t *exposition) family(kind MetricType, name, help string, labels ...string) {
	*t = append(*t, Metric{Name: name, Help: help, Type: kind, Labels: labels})
}

func (t *exposition) sample(v float64, labels ...string) { t.add(Sample{Labels: labels, Value: v}) }

func (t *exposition) histogram(h Histogram, labels ...string) {
	t.add(Sample{Labels: labels, Histogram: &h})
}

func (t *exposition) add(s Sample) {
	for i, value := range s.Labels {
		s.Labels[i] = labelValue(value)
	}
	last := &(*t)[len(*t)-1]
	last.Samples = append(last.Samples, s)
}

// labelValue makes a label printable. The text format requires UTF-8, and can escape no control
// character but the newline. Any other value keeps its exact text, so that two valid names never
// share a series.
func labelValue(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) {
		return s
	}
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = display.Text(lines[i])
	}
	return strings.Join(lines, "\n")
}

// metricsText encodes metrics in the Prometheus text format 0.0.4.
func metricsText(all []Metric) (text []byte) {
	for _, m := range all {
		text = fmt.Appendf(text, "# HELP %s %s\n# TYPE %s %s\n", m.Name, m.Help, m.Name, m.Type)
		for _, s := range m.Samples {
			labels := make([]string, len(m.Labels))
			for i, name := range m.Labels {
				labels[i] = name + `="` + quoter.Replace(s.Labels[i]) + `"`
			}
			if s.Histogram != nil {
				text = appendHistogram(text, m.Name, labels, s.Histogram)
			} else {
				text = appendSeries(text, m.Name, labels, s.Value)
			}
		}
	}
	return text
}

func appendHistogram(text []byte, name string, labels []string, h *Histogram) []byte {
	var total uint64
	for i, count := range h.Counts {
		bound := "+Inf"
		if i < len(recorder.Bounds) {
			bound = strconv.FormatFloat(recorder.Bounds[i].Seconds(), 'f', -1, 64)
		}
		total += count
		text = appendSeries(text, name+"_bucket", append(slices.Clip(labels), `le="`+bound+`"`), float64(total))
	}
	text = appendSeries(text, name+"_sum", labels, h.Sum)
	return appendSeries(text, name+"_count", labels, float64(total))
}

func appendSeries(text []byte, name string, labels []string, v float64) []byte {
	text = append(text, name...)
	if len(labels) > 0 {
		text = append(text, "{"+strings.Join(labels, ",")+"}"...)
	}
	return append(strconv.AppendFloat(append(text, ' '), v, 'f', -1, 64), '\n')
}

// quoter writes what may not stand in the value of a label as it is.
var quoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
