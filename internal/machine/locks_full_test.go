package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// fillLockMemory leaves no memory for any further hold.
func (c *bulk) fillLockMemory() {
	for i := range 500 { // more than alwaysHeld
		c.do(c.other, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: tableName(i)})
	}
	c.admitted(ordinary, "large_keys")
	c.do(c.other, command.OpBounds, &command.Bounds{Memory: testMemory / 2})
}

func TestOnlyALongerAnnouncementNeedsMemory(t *testing.T) {
	c := newBulk(t, command.Bounds{Memory: testMemory})
	token := c.do(c.owner, command.OpAcquire, &command.Acquire{Space: command.SpaceElection, Name: "e", Value: []byte("starting")}).Token
	target := c.seq
	announce := func(value string) command.Code {
		return c.try(c.owner, command.OpAnnounce, &command.Announce{Name: "e", Target: target, Token: token, Value: []byte(value)}).Code
	}
	c.fillLockMemory()
	require.Equal(t, command.Full, announce("ready"), "version 2")
	c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
	require.Equal(t, command.OK, announce("ready"))
	require.Equal(t, command.Full, announce("stopping"))
}

func TestAResumedSessionReclaimsItsLocksAtALimit(t *testing.T) {
	for refusal, fill := range map[command.Code]func(*bulk){
		command.Full: (*bulk).fillLockMemory,
		command.WindowFull: func(c *bulk) {
			c.admitted(command.Cmd{Floor: 1}, "counters")
			c.do(c.other, command.OpBounds, &command.Bounds{AllAnswers: c.m.sessions.answers / 2})
		},
	} {
		c := newBulk(t, command.Bounds{Memory: testMemory})
		c.holdResumable("own")
		fill(c)
		c.resume()
		c.apply()
		c.seq = command.Sequences(1)
		acquire := func(name string) command.Code {
			return c.try(resumable, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: name, Value: []byte(command.ValueRetain)}).Code
		}
		require.Equal(t, refusal, acquire("own"), "version 2")
		c.do(0, command.OpVersion, &command.SetVersion{To: version.Third})
		require.Equal(t, refusal, acquire("new"))
		require.Equal(t, command.OK, acquire("own"))
		require.Equal(t, refusal, acquire("own"), "a second request would be a new wait")
		require.NoError(t, c.m.Check())
	}
}
