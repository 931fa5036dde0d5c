package server

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// lastVote is an engine that keeps only the newest transaction.
type lastVote chan []byte

func (v lastVote) Submit(tx []byte) error {
	v.take()
	v <- tx
	return nil
}

func (v lastVote) take() []byte {
	select {
	case tx := <-v:
		return tx
	default:
		return nil
	}
}

// After an idle period the first step is due at once. That may use up a lease's padding, and no more.
func TestALeaseLastsItsTTLWheneverItBegins(t *testing.T) {
	const ttl = 2 * time.Second
	synctest.Test(t, func(t *testing.T) {
		s, votes, random := newServer(t, "test"), make(lastVote, 1), rand.New(rand.NewPCG(1, 1))
		defer func() { require.NoError(t, s.Close()) }()
		var consents [][]byte
		for _, name := range []string{"r0", "r1", "r2"} {
			consents = append(consents, wire.Sign(wire.KindConsent, "test", keyOf(name), wire.Number(app.SecondRules)))
		}
		apply(t, s, s.Upgrade(app.SecondRules, consents))
		go s.voteOnTime(votes)

		for i, idle := range []time.Duration{0, wire.Step / 2, wire.Step - 1, wire.Step, 2 * wire.Step, time.Minute} {
			time.Sleep(idle)
			began, open := time.Now(), command.OpenSession{TTL: uint64(ttl), Node: "alice", Nonce: uint64(i)}
			apply(t, s, SignCommands("test", keyOf("alice"), uint64(i+1), command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&open)}))
			for _, alive := s.app.NextDue(); alive; _, alive = s.app.NextDue() {
				require.Less(t, time.Since(began), ttl+2*wire.Step, "the lease does not end")
				time.Sleep(time.Duration(random.Int64N(int64(wire.Step / 10))))
				synctest.Wait()
				if honest := votes.take(); honest != nil {
					lie := wire.Span{Step: s.app.Step(), Steps: wire.MaxSpan, Height: s.Height()}
					apply(t, s, honest, wire.Sign(wire.KindSpan, "test", keyOf("r1"), lie.Encode()))
				}
			}
			require.GreaterOrEqual(t, time.Since(began), ttl, "after %v without blocks", idle)
		}
	})
}
