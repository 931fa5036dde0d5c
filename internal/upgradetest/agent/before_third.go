//go:build release1 || release2

package main

import (
	"context"

	"github.com/clatter-go/clatter/node"
)

func fillThird(context.Context, *node.Node) error { return nil }
