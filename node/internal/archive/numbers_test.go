package archive_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestSuccessorsKeepTheRangeOfTheirNumbers(t *testing.T) {
	for _, level := range []int{version.Oldest, version.Newest} {
		for name, lifetime := range map[string]time.Duration{"claims only": 0, "backups": 2 * interval} {
			t.Run(name, func(t *testing.T) {
				inBubble(t, func(f *fleet) {
					var numbers fence
					n := f.singleAtLevel(level)
					for range 3 {
						numbers.check(f, n)
						require.Equal(f, level == version.Newest, numbers.token < command.FloatLimit)
						time.Sleep(lifetime)
						f.crash(n)
						n = f.single()
					}
				})
			})
		}
	}
}
