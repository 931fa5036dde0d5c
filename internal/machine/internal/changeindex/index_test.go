package changeindex

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAChangeIndexMissesNoChangeAndStaysBounded(t *testing.T) {
	testsize.Medium(t)
	random := rand.New(rand.NewPCG(1, 2))
	padding := strings.Repeat("x", 500) // so that generations fill quickly
	var x Index
	var names []string // the revision of names[i] is i+1
	for rev := command.Rev(1); rev <= 20_000; rev++ {
		names = append(names, fmt.Sprintf("%c/%d/%s", "acz"[random.IntN(3)], random.IntN(50_000), padding))
		x.Add(names[rev-1], rev)
	}
	require.NotEmpty(t, x.merged)
	require.LessOrEqual(t, len(x.merged), maxRanges)
	var restored Index
	require.NoError(t, command.Decode(command.Encode(&x), &restored))
	require.Equal(t, x.bytes, restored.bytes)

	for i, name := range names {
		require.True(t, restored.Changed(name, false, command.Rev(i)))
		require.True(t, restored.Changed(name[:random.IntN(10)], true, command.Rev(i)))
	}
	for _, quiet := range []string{"b/", "a0", "config/", "zz"} {
		require.False(t, restored.Changed(quiet, true, 0), quiet)
	}
	require.False(t, restored.Changed("", true, 20_000))
	generation := command.Rev(generationBytes / (len(names[0]) + 2*nameOverhead))
	require.False(t, restored.Changed("a/25000/quiet", true, 20_000-generation), "recent generations are exact")
}
