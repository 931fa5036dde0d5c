//go:build !linux

package cluster

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/internal/test/external/soak"
)

// Run fails: network namespaces exist only on Linux.
func Run(context.Context, Config, *soak.History) error {
	return errors.New("the soak test needs network namespaces: run it on Linux")
}
