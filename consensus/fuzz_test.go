package consensus

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/hostile"
	"github.com/clatter-go/clatter/internal/machine"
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
