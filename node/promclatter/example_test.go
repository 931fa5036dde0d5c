package promclatter_test

import (
	"context"
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/promclatter"
)

// The node's metrics join those of your own registry.
func Example() {
	err := node.Run(context.Background(), node.Config{}, func(_ context.Context, n *node.Node) error {
		registry := prometheus.NewRegistry() // serve it with promhttp.HandlerFor
		if err := registry.Register(promclatter.NewCollector(n)); err != nil {
			return err
		}

		families, err := registry.Gather()
		for _, family := range families {
			if family.GetName() == "clatter_node_info" {
				fmt.Println(family.GetName(), family.GetMetric()[0].GetGauge().GetValue())
			}
		}
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: clatter_node_info 1
}
