package tidy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDurableAndVolatileQueuesAreIndependent(t *testing.T) {
	const durable, volatile = "workqueue/internal/durable", "workqueue/internal/volatile"
	files, _ := tree(t)
	for dir, other := range map[string]string{durable: volatile, volatile: durable} {
		paths := dependencies(files, dir)
		require.Contains(t, paths, module+"workqueue/internal/executor")
		require.NotContains(t, paths, module+other, dir)
	}
}
