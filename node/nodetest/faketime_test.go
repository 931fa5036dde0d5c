package nodetest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestABubbleIsRecognizedAtAnyDate(t *testing.T) {
	require.False(t, inBubble())

	today := time.Now()
	synctest.Test(t, func(t *testing.T) {
		require.True(t, inBubble())
		time.Sleep(time.Until(today))
		require.True(t, inBubble())
	})
}
