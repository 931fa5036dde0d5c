package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestASemaphoreAcceptsItsRecentSizesAndThatOfTheResizer(t *testing.T) {
	c := newThirdBulk(t, command.Bounds{})
	c.do(c.owner, command.OpResize, &command.Resize{Name: "s", First: 2, Permits: 3})
	for permits := uint64(4); permits <= 10; permits++ {
		for range 5 { // each node does it when it starts
			c.do(c.owner, command.OpResize, &command.Resize{Name: "s", First: 3, Permits: permits})
		}
	}
	snapshot := c.m.Encode()
	c.m = New()
	require.NoError(t, c.m.Restore(snapshot))
	var accepted []uint64
	for size := range uint64(12) {
		if c.try(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceSemaphore, Name: "s", Permits: 1, Limit: size}).Code == command.OK {
			accepted = append(accepted, size)
		}
	}
	require.Equal(t, []uint64{2, 3, 7, 8, 9, 10}, accepted)
}

func TestTheOnceKeyOfATakeOutlastsAnUpgradeAndANewRate(t *testing.T) {
	c := newBulk(t, command.Bounds{})
	take := func(once, key string, rate, n uint64) command.Result {
		body := &command.Take{Name: "l", Key: key, N: n, Limit: command.Limit{Tokens: rate, Span: second, Burst: 9}}
		return c.send(command.Cmd{Once: command.OnceKey{Key: once, Digest: command.Seal(command.Encode(body))}}, command.OpTake, body)
	}
	before := take("before", "k", 1, 1)
	require.Equal(t, command.KeyTaken, take("before", "k", 2, 1).Code, "version 2")
	c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
	after := take("after", "k", 1, 1)
	require.Equal(t, before, take("before", "k", 1, 1))
	require.Equal(t, after, take("after", "k", 2, 1))
	require.Equal(t, command.KeyTaken, take("after", "k", 1, 2).Code)
	require.Equal(t, command.KeyTaken, take("after", "other", 1, 1).Code)
}
