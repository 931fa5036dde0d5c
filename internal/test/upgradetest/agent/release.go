//go:build upgrade && release1

package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/node"
)

// The first release has no cluster version.

const newestVersion = 1

func setFinalizeAfter(*node.Config, time.Duration) {}

func finalize(context.Context, *node.Node) error { return errors.ErrUnsupported }

func crashOnceFinalized(*node.Node) {}
