package transport

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wire"
)

func TestAnAnswerThatIsNotReadIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, _ := memPair(t)
		b.Answer("large", func(context.Context, Peer, []byte) ([]byte, error) { return make([]byte, 1<<20), nil })
		l, err := a.connect(t.Context(), target{name: "b"}, ctl)
		require.NoError(t, err)
		ask := func(s *Stream, readAfter time.Duration) error {
			_, err := s.sendMessage(wire.AppendRequest(nil, wire.Request{Method: []byte("large")}), nil)
			require.NoError(t, err)
			time.Sleep(readAfter)
			_, err = s.readMessage()
			return err
		}
		for _, readAfter := range []time.Duration{answerTime + time.Second, answerTime - time.Second} {
			s, err := l.callStream(t.Context())
			require.NoError(t, err)
			require.Equal(t, readAfter > answerTime, ask(s, readAfter) != nil)
			s.Cancel()
		}
	})
}
