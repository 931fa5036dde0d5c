package changeindex

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func existing(names []string) func(prefix string) bool {
	sorted := slices.Sorted(slices.Values(names))
	return func(prefix string) bool {
		i, _ := slices.BinarySearch(sorted, prefix)
		return i < len(sorted) && strings.HasPrefix(sorted[i], prefix)
	}
}

func TestBlurMissesNoChangeAndKeepsExistingNamesExact(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var x Index
		var live []string
		changed := map[string]command.Rev{}
		for rev := command.Rev(1); rev <= 30; rev++ {
			name := make([]byte, 1+random.IntN(5))
			for i := range name {
				name[i] = "\x00ab\xff"[random.IntN(4)]
			}
			x.Add(string(name), rev)
			changed[string(name)] = rev
			if random.IntN(3) == 0 {
				live = append(live, string(name))
			}
		}

		x.Blur(20, existing(live))
		once := command.Encode(&x)
		x.Blur(20, existing(live))
		require.Equal(t, once, command.Encode(&x), "ranges do not grow")

		var restored Index
		require.NoError(t, command.Decode(once, &restored))
		for name, rev := range changed {
			require.True(t, restored.Changed(name, false, rev-1), "%q", name)
			require.True(t, restored.Changed(name[:random.IntN(len(name)+1)], true, rev-1), "%q", name)
			if rev > 20 || slices.Contains(live, name) {
				require.False(t, restored.Changed(name, false, rev), "%q", name)
			}
		}
	}
}

func TestBlurRemovesDeletedNamesFromEveryGeneration(t *testing.T) {
	const names = 4000
	padding := strings.Repeat("x", 500) // so that generations fill quickly
	var x Index
	for rev := command.Rev(1); rev <= names; rev++ {
		x.Add(fmt.Sprint("users/PRIVATE", rev, padding), rev)
	}
	require.NotEmpty(t, x.merged)

	x.Blur(names, existing([]string{"users/kept"}))
	require.NotContains(t, string(command.Encode(&x)), "PR")
	require.True(t, x.Changed("users/PRIVATE7", true, 6))
	require.False(t, x.Changed("users/kept", true, 0))

	x.Blur(names, existing(nil))
	require.NotContains(t, string(command.Encode(&x)), "users")
}
