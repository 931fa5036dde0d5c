package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestLargeNumbersAreNoted(t *testing.T) {
	for revision, want := range map[command.Rev]int{0: 0, 1799573337104210: 0, 78060074010007035: 1} {
		e := &examination{Survey: &Survey{revision: revision}}
		e.checkNumbers()
		require.Len(t, e.findings, want)
	}
}
