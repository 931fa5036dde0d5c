package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// A program tells its nodes apart by adding a label to all their metrics, as package promclatter advises.
// Prometheus refuses the whole collector if a single metric already has a label of that name.
func TestNoMetricTakesALabelThatProgramsAdd(t *testing.T) {
	added := []string{
		"app", "component", "env", "host", "id", "index", "instance", "job", "member", "name",
		"namespace", "pod", "region", "replica", "role", "tenant", "version", "zone",
	}

	for _, m := range node.DescribeMetrics() {
		for _, label := range m.Labels {
			require.NotContains(t, added, label, m.Name)
		}
	}
}
