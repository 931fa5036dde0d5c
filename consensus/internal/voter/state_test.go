package voter

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStateDoesNotWaitForTheMachine(t *testing.T) {
	var v Voter
	v.mu.Lock()
	defer v.mu.Unlock()
	applied, _ := v.State()
	require.Zero(t, applied)
}
