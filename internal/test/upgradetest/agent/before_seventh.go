//go:build upgrade && (release1 || release2 || release3 || release4 || release5 || release6)

package main

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/node"
)

// These releases have no filters by text.
func textsCommand(context.Context, *node.Node, string) error { return errors.ErrUnsupported }
