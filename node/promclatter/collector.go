// Package promclatter exports a node's metrics through a Prometheus registry:
//
//	prometheus.MustRegister(promclatter.NewCollector(n))
//
// They are the metrics that [node.Node.Handler] serves at /metrics, so scrape only one of the two.
// To register several nodes of one process, give each a label with [prometheus.WrapRegistererWith].
package promclatter

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clatter-go/clatter/node"
)

// NewCollector returns a collector that reads n at each scrape. Without a quorum a scrape takes up
// to two seconds. A closed node yields no metrics, and does not fail the rest of the scrape.
func NewCollector(n *node.Node) prometheus.Collector {
	c := &collector{node: n, descs: map[string]*prometheus.Desc{}}
	for _, m := range node.DescribeMetrics() {
		c.descs[m.Name] = prometheus.NewDesc(m.Name, m.Help, m.Labels, nil)
	}
	return c
}

type collector struct {
	node  *node.Node
	descs map[string]*prometheus.Desc
}

func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		ch <- desc
	}
}

func (c *collector) Collect(ch chan<- prometheus.Metric) {
	all, err := c.node.Metrics(context.Background())
	if err != nil {
		return // the node is closed
	}
	for _, m := range all {
		desc := c.descs[m.Name]
		for _, s := range m.Samples {
			metric, err := convert(desc, m.Type, s)
			if err != nil {
				metric = prometheus.NewInvalidMetric(desc, err)
			}
			ch <- metric
		}
	}
}

func convert(desc *prometheus.Desc, kind node.MetricType, s node.Sample) (prometheus.Metric, error) {
	switch kind {
	case node.MetricHistogram:
		buckets := map[float64]uint64{}
		var total uint64
		for i, bound := range node.HistogramBounds() {
			total += s.Histogram.Counts[i]
			buckets[bound.Seconds()] = total
		}
		return prometheus.NewConstHistogram(desc, s.Histogram.Count(), s.Histogram.Sum, buckets, s.Labels...)
	case node.MetricCounter:
		return prometheus.NewConstMetric(desc, prometheus.CounterValue, s.Value, s.Labels...)
	default:
		return prometheus.NewConstMetric(desc, prometheus.GaugeValue, s.Value, s.Labels...)
	}
}
