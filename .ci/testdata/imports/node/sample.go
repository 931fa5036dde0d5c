// Package sample uses a node, as a user's test does.
package sample

import (
	"testing"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// First starts a cluster and returns one of its nodes.
func First(t *testing.T) *node.Node { return nodetest.New(t, 3).Node(0) }
