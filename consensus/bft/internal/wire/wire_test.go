package wire

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

type message interface {
	Encode() []byte
	Decode([]byte) error
}

func examples() []message {
	stream, grant := Stream{Client: ClientID{1}, Birth: 300}, Grant{Name: "m", Election: true, Token: 7, Holder: Key{2}}
	return []message{
		&Batch{Stream: stream, Number: 2, Step: 3, Calls: []Call{{ID: 4, Kind: CallQuery, Body: []byte("q")}}},
		&Vote{Step: 1 << 40},
		&Letter{
			Member: Key{1}, Stream: stream, Number: 2, Step: 3, Lost: true,
			Answers: []Answer{{ID: 4, Verdict: Again, Result: command.Result{Code: 1, Token: 2, Rev: 3, N: 4, Body: []byte("b")}}},
			Events:  []command.Event{{Kind: command.EventGranted, Session: 5, Name: "m"}},
		},
		&grant,
		&Certificate{Cluster: "c", Grant: grant, Signatures: []Signature{{Signer: Key{3}, Value: [64]byte{4}}}},
		&Amendment{Charter: []byte("c"), Approvals: [][]byte{[]byte("a")}},
		&Wait{ID: 1, Topic: command.TopicKeys, Name: "n", After: 2},
	}
}

func blanks() []message {
	return []message{&Batch{}, &Vote{}, &Letter{}, &Grant{}, &Certificate{}, &Amendment{}, &Wait{}}
}

func TestOnlyAWholeMessageDecodes(t *testing.T) {
	for i, m := range examples() {
		b, got := m.Encode(), blanks()[i]
		require.NoError(t, got.Decode(b))
		require.Equal(t, m, got)
		for n := range b {
			require.ErrorIs(t, got.Decode(b[:n]), ErrMalformed, "%T cut at %d", m, n)
		}
		require.ErrorIs(t, got.Decode(append(b, 0)), ErrMalformed)
	}
	tooMany := Batch{Number: 1, Calls: make([]Call, MaxCalls+1)}
	require.ErrorIs(t, new(Batch).Decode(tooMany.Encode()), ErrMalformed)
}

func TestASignatureCoversEveryByteAndTheCluster(t *testing.T) {
	raw := Sign(KindVote, "a", ed25519.NewKeyFromSeed(make([]byte, 32)), []byte("body"))
	genuine, err := Open(raw)
	require.NoError(t, err)
	require.True(t, genuine.Verify("a"))
	require.False(t, genuine.Verify("b"))
	for i := range raw {
		raw[i] ^= 1
		if s, err := Open(raw); err == nil {
			require.False(t, s.Verify("a"), "byte %d", i)
			require.NotEqual(t, genuine.ID(), s.ID(), "byte %d", i)
		}
		raw[i] ^= 1
	}
}

func FuzzDecoders(f *testing.F) {
	for _, m := range examples() {
		f.Add(m.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for i, m := range blanks() {
			if err := m.Decode(b); err != nil {
				require.ErrorIs(t, err, ErrMalformed)
				continue
			}
			again := blanks()[i]
			require.NoError(t, again.Decode(m.Encode()))
			require.Equal(t, m, again)
		}
		if s, err := Open(b); err == nil {
			require.False(t, s.Verify("a") && CheckPublic(s.Signer[:]) == nil)
		}
	})
}
