package bootstrap

import (
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wire"
)

// FuzzFounding: any message of a founding is answered by a state that can be kept and
// read again, and never takes back a promise.
func FuzzFounding(f *testing.F) {
	self := founding.Identity{ID: 3, Name: "n3", Addr: "10.0.0.3:1", Durable: true}
	rules := &founding.Rules{Cluster: "c", Expect: 3, Voters: 3, Self: self}
	g := &founding.Genesis{Cluster: "c", Nonce: 9, Founder: 3, Voters: []founding.Identity{self, {ID: 4, Name: "n4", Addr: "10.0.0.4:1"}}}
	for kind, m := range []any{
		&founding.Prepare{Ballot: founding.Ballot{Round: 2, ID: 4}, Digest: rules.Digest()},
		&founding.Accept{Ballot: founding.Ballot{Round: 2, ID: 4}, Digest: rules.Digest(), Value: g},
		g,
		&founding.Reply{From: self, Ok: true, Accepted: g, Voted: founding.Ballot{Round: 1, ID: 3}},
	} {
		b, err := wire.Marshal(m)
		require.NoError(f, err)
		f.Add(uint8(kind), b)
	}
	start := founding.State{Promised: founding.Ballot{Round: 1, ID: 9}}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		state := start
		switch kind % 4 {
		case 0:
			if m, ok := sameAgain[founding.Prepare](t, b); ok {
				state, _ = start.OnPrepare(rules, m)
			}
		case 1:
			if m, ok := sameAgain[founding.Accept](t, b); ok {
				state, _ = start.OnAccept(rules, m)
			}
		case 2:
			if m, ok := sameAgain[founding.Genesis](t, b); ok {
				state, _ = start.OnDecided(&m)
			}
		case 3:
			_, _ = sameAgain[founding.Reply](t, b)
		}
		require.GreaterOrEqual(t, state.Promised.Round, start.Promised.Round)
		enc, err := wire.Marshal(&state)
		require.NoError(t, err)
		kept, ok := sameAgain[founding.State](t, enc)
		require.True(t, ok)
		require.Equal(t, state.Promised, kept.Promised)
	})
}

// sameAgain decodes a message of the founding, and checks that it survives being
// written and read once more.
func sameAgain[T any](t *testing.T, b []byte) (m T, ok bool) {
	var err error
	hostile.Bounded(t, len(b), func() {
		var fresh T
		err = wire.Unmarshal(b, &fresh)
		m = fresh
	})
	if err != nil {
		return m, false
	}
	enc, err := wire.Marshal(&m)
	require.NoError(t, err)
	var again T
	require.NoError(t, wire.Unmarshal(enc, &again))
	second, err := wire.Marshal(&again)
	require.NoError(t, err)
	require.Equal(t, enc, second)
	return m, true
}

// FuzzIdentity: a file that is not what was written is refused, and what loads is what
// a save would write. Whether the checksum is made right is part of the input, because
// otherwise nothing behind it would ever be reached.
func FuzzIdentity(f *testing.F) {
	id := Identity{RaftID: 7, Started: true, State: founding.State{Promised: founding.Ballot{Round: 1, ID: 2},
		Decided: &founding.Genesis{Cluster: "c", Voters: []founding.Identity{{ID: 7, Name: "n"}}}}}
	body, err := wire.Marshal(&id)
	require.NoError(f, err)
	f.Add(body, true)
	f.Add(append([]byte{1, 2, 3, 4}, body...), false)
	f.Add([]byte{}, false)
	f.Fuzz(func(t *testing.T, b []byte, sealed bool) {
		s := &Store{FS: vfs.NewMem(), dir: "d"}
		require.NoError(t, s.FS.MkdirAll(s.dir))
		if sealed {
			b = append(binary.BigEndian.AppendUint32(nil, crc32.Checksum(b, castagnoli)), b...)
		}
		require.NoError(t, vfs.WriteFile(s.FS, filepath.Join(s.dir, identityFile), b))
		var got Identity
		hostile.Bounded(t, len(b), func() { got, err = s.Load() })
		if err != nil {
			var damaged *consensus.DamagedError
			require.ErrorAs(t, err, &damaged)
			return
		}
		require.NoError(t, s.save(got))
		again, err := s.Load()
		require.NoError(t, err)
		first, err := wire.Marshal(&got)
		require.NoError(t, err)
		second, err := wire.Marshal(&again)
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}
