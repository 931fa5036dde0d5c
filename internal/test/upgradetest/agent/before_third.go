//go:build upgrade && (release1 || release2)

package main

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/node"
)

// The first two releases have neither a backup store nor the calls that these commands use.

func schema() []byte { return nil }

func describeSettings() []string { return nil }

func setBackupStore(*node.Config, string, string) {}

func backlogCommand(_ context.Context, _ *node.Node, command, _ string) (string, error) {
	return "", fmt.Errorf("unknown command %q", command)
}

func mailCommand(_ context.Context, _ *node.Node, command string) (string, error) {
	return "", fmt.Errorf("unknown command \"mail %s\"", command)
}
