package tasktable

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestAnErrorTextIsCutAtARune(t *testing.T) {
	require.Equal(t, strings.Repeat("a", maxErr-1), cut(strings.Repeat("a", maxErr-1)+"ä"))
	require.Equal(t, "ä", cut("ä"))
}

// BenchmarkOpenBesideLosses opens sessions while so many losses of workers may still
// turn out to have been none: each opening looks at those that are remembered.
func BenchmarkOpenBesideLosses(b *testing.B) {
	for _, losses := range []int{0, 1_000, 10_000} {
		b.Run(fmt.Sprint(losses), func(b *testing.B) {
			t := newRig(b)
			t.bounds.Blames = 1000
			for i := range losses {
				t.blames = append(t.blames, blame{node: fmt.Sprint("gone ", i), boot: 1, task: command.TaskID(i)})
				t.trimBlames()
			}
			n := 0
			for b.Loop() {
				n++
				t.SessionOpened("here", uint64(n))
			}
			require.LessOrEqual(b, uint64(len(t.blames)), t.limit.Blames)
		})
	}
}
