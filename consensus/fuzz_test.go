package consensus

import (
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/hostile"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wire"
)

var ourHash = [hashBytes]byte{7, 7, 7}

// frames read each kind of frame and write what they have read again.
var frames = []func(p *parser) (again []byte, err error){
	func(p *parser) ([]byte, error) { // hello of a command stream
		if !p.hello(ourHash) {
			return nil, errMalformed
		}
		all := p.sessions()
		return appendHello(nil, ourHash, all), p.err()
	},
	func(p *parser) ([]byte, error) { // follow
		id, w := p.watch()
		return appendWatch(nil, id, w), p.err()
	},
	func(p *parser) ([]byte, error) { // news
		id, batch, err := p.news()
		return appendNews(nil, id, batch), err
	},
	func(p *parser) ([]byte, error) { // routes
		all := p.sessions()
		return appendSessions(nil, all), p.err()
	},
	func(p *parser) ([]byte, error) { // moved
		term, leader := p.moved()
		return appendMoved(nil, term, leader), p.err()
	},
	func(p *parser) ([]byte, error) { // welcome, more, drop, gone, hello of a raft stream
		n := p.number()
		return binary.AppendUvarint(nil, n), p.err()
	},
	func(p *parser) (again []byte, err error) { // commands, queries
		for p.more() {
			id, body := p.number(), p.body()
			again = appendItem(again, id, body)
		}
		return again, p.err()
	},
	func(p *parser) (again []byte, err error) { // answers
		all, err := p.replies(nil)
		for i := range all {
			again = appendAnswer(again, all[i].id, all[i].verdict, &all[i].result)
		}
		return again, err
	},
	func(p *parser) (again []byte, err error) { // events
		all, err := p.events()
		for i := range all {
			again = appendBody(again, &all[i])
		}
		return again, err
	},
	func(p *parser) ([]byte, error) { // a read that may be old
		s, q, err := p.glance(ourHash)
		if err != nil {
			return nil, err
		}
		return appendGlance(nil, ourHash, s, q), nil
	},
	func(p *parser) ([]byte, error) { // and its answer
		s, err := p.sight()
		return appendSight(nil, s), err
	},
	func(p *parser) ([]byte, error) { // what begins a copy of the state
		c, size := p.copied()
		return appendCopied(nil, c, size), p.err()
	},
	func(p *parser) ([]byte, error) { // offer of a snapshot, behind hello and raft id
		m, o, err := p.offer()
		if err != nil {
			return nil, err
		}
		order, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		again := binary.AppendUvarint(nil, uint64(len(order)))
		again = append(again, order...)
		again = binary.AppendUvarint(again, uint64(o.Bytes))
		return append(again, o.Sum[:]...), err
	},
}

func offered(t testing.TB) []byte {
	order, err := proto.Marshal(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(3)),
		Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(9)), Term: new(uint64(3)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}}}})
	require.NoError(t, err)
	b := append(binary.AppendUvarint(nil, uint64(len(order))), order...)
	return append(binary.AppendUvarint(b, 1000), make([]byte, 32)...)
}

// FuzzFrames: what a frame says is what is written again, and reads the same then; a
// frame costs memory in proportion to its length.
func FuzzFrames(f *testing.F) {
	for _, seed := range [][]byte{
		appendHello(nil, ourHash, []machine.SessionID{1, 1 << 60}),
		appendWatch(nil, 1, watchRequest{place{machine.TopicKeys, "a"}, false, 3}),
		appendWatch(nil, 1<<40, watchRequest{place{machine.TopicKeys, ""}, true, 0}),
		appendNews(nil, 2, []Update{{Event: machine.Event{Kind: machine.EventPut, Name: "a", Rev: 7}, Rev: 7}, {Synced: true, Rev: 8}}),
		appendMoved(nil, 7, "n1"),
		appendGlance(nil, ourHash, Staleness{MaxAge: time.Second, AtLeast: 9}, &machine.Query{Kind: machine.QueryKey, Name: "a"}),
		appendSight(nil, sight{age: time.Second, rev: 9, result: machine.Result{Body: []byte("v")}}),
		appendItem(appendItem(nil, 1, []byte("cmd")), 2, nil),
		appendAnswer(appendAnswer(nil, 1, answered, &machine.Result{N: 9, Body: make([]byte, 200)}), 2, uncertain, nil),
		appendBody(nil, &machine.Event{Name: "n", Session: 4}),
		offered(f),
		appendCopied(nil, &Copy{Index: 7, Rev: 9}, maxSnapshot),
		{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1},
	} {
		for kind := range frames {
			f.Add(uint8(kind), seed)
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		read := frames[int(kind)%len(frames)]
		var again []byte
		var err error
		hostile.Bounded(t, len(b), func() { again, err = read(&parser{b: b}) })
		if err != nil {
			return
		}
		canonical, err := read(&parser{b: again})
		require.NoError(t, err)
		require.Equal(t, again, canonical)
	})
}

func TestAFrameOfTooManyCommandsIsRefusedBeforeItIsKept(t *testing.T) {
	b := make([]byte, maxFrame) // 2 million empty commands
	var c caller
	hostile.Bounded(t, maxFrame/64, func() {
		require.ErrorIs(t, c.commands(t.Context(), &parser{b: b}), errMalformed)
	})
}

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
	id := identity{RaftID: 7, Started: true, State: founding.State{Promised: founding.Ballot{Round: 1, ID: 2},
		Decided: &founding.Genesis{Cluster: "c", Voters: []founding.Identity{{ID: 7, Name: "n"}}}}}
	body, err := wire.Marshal(&id)
	require.NoError(f, err)
	f.Add(body, true)
	f.Add(append([]byte{1, 2, 3, 4}, body...), false)
	f.Add([]byte{}, false)
	f.Fuzz(func(t *testing.T, b []byte, sealed bool) {
		s := &store{fs: vfs.NewMem(), dir: "d"}
		require.NoError(t, s.fs.MkdirAll(s.dir))
		if sealed {
			b = append(binary.BigEndian.AppendUint32(nil, crc32.Checksum(b, castagnoli)), b...)
		}
		require.NoError(t, vfs.WriteFile(s.fs, filepath.Join(s.dir, identityFile), b))
		var got identity
		hostile.Bounded(t, len(b), func() { got, err = s.load() })
		if err != nil {
			var damaged *DamagedError
			require.ErrorAs(t, err, &damaged)
			return
		}
		require.NoError(t, s.save(got))
		again, err := s.load()
		require.NoError(t, err)
		first, err := wire.Marshal(&got)
		require.NoError(t, err)
		second, err := wire.Marshal(&again)
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}

// FuzzRound: the number of a read round comes back, and only to the one who gave it.
func FuzzRound(f *testing.F) {
	f.Add(roundID(3, 9), uint64(3))
	f.Add([]byte("short"), uint64(0))
	f.Fuzz(func(t *testing.T, id []byte, raftID uint64) {
		round, ok := roundOf(id, raftID)
		require.Equal(t, ok, len(id) == 16 && string(roundID(raftID, round)) == string(id))
	})
}
