//go:build release2

package main

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/bft/replica"
)

// The second release has neither versions of its rules nor exports.

func configure(*replica.Config) {}

func finalized(replica.Status) bool { return false }

func export(context.Context) { check(errors.ErrUnsupported) }
