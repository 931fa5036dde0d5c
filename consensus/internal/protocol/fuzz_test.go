package protocol

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
)

var ourHash = [HashSize]byte{7, 7, 7}

// frames read each kind of frame and write what they have read again.
var frames = []func(p *Parser) (again []byte, err error){
	func(p *Parser) ([]byte, error) { // hello of a command stream
		if !p.Hello(ourHash) {
			return nil, ErrMalformed
		}
		return AppendHello(nil, ourHash), p.Err()
	},
	func(p *Parser) ([]byte, error) { // routes
		all := p.Sessions()
		return AppendSessions(nil, all), p.Err()
	},
	func(p *Parser) ([]byte, error) { // follow
		id, w := p.Watch()
		return AppendWatch(nil, id, w), p.Err()
	},
	func(p *Parser) ([]byte, error) { // news
		id, batch, err := p.Updates()
		return AppendUpdates(nil, id, batch), err
	},
	func(p *Parser) ([]byte, error) { // routes
		all := p.Sessions()
		return AppendSessions(nil, all), p.Err()
	},
	func(p *Parser) ([]byte, error) { // moved
		term, leader := p.Moved()
		return AppendMoved(nil, term, leader), p.Err()
	},
	func(p *Parser) ([]byte, error) { // welcome, more, drop, gone, hello of a raft stream
		n := p.Uvarint()
		return binary.AppendUvarint(nil, n), p.Err()
	},
	func(p *Parser) (again []byte, err error) { // commands, queries
		for p.More() {
			id, body := p.Uvarint(), p.Body()
			again = AppendItem(again, id, body)
		}
		return again, p.Err()
	},
	func(p *Parser) (again []byte, err error) { // answers
		all, err := p.Replies(nil)
		for i := range all {
			again = AppendAnswer(again, all[i].ID, all[i].Verdict, &all[i].Result)
		}
		return again, err
	},
	func(p *Parser) (again []byte, err error) { // events
		all, err := p.Events()
		for i := range all {
			again = AppendBody(again, &all[i])
		}
		return again, err
	},
	func(p *Parser) ([]byte, error) { // a read that may be old
		s, q, err := p.StaleQuery(ourHash)
		if err != nil {
			return nil, err
		}
		return AppendStaleQuery(nil, ourHash, s, q), nil
	},
	func(p *Parser) ([]byte, error) { // and its answer
		s, err := p.StaleRead()
		return AppendStaleRead(nil, s), err
	},
	func(p *Parser) ([]byte, error) { // what begins a copy of the state
		c, size := p.CopyHeader()
		return AppendCopyHeader(nil, c, size), p.Err()
	},
}

// FuzzFrames: what a frame says is what is written again, and reads the same then; a
// frame costs memory in proportion to its length.
func FuzzFrames(f *testing.F) {
	for _, seed := range [][]byte{
		AppendHello(nil, ourHash),
		AppendSessions(nil, []command.SessionID{1, 1 << 60}),
		AppendWatch(nil, 1, WatchRequest{Subject{command.TopicKeys, "a"}, false, 3}),
		AppendWatch(nil, 1<<40, WatchRequest{Subject{command.TopicKeys, ""}, true, 0}),
		AppendUpdates(nil, 2, []command.Update{{Event: command.Event{Kind: command.EventPut, Name: "a", Rev: 7}, Rev: 7}, {Synced: true, Rev: 8}}),
		AppendMoved(nil, 7, "n1"),
		AppendStaleQuery(nil, ourHash, command.Staleness{MaxAge: time.Second, AtLeast: 9}, &command.Query{Kind: command.QueryKey, Name: "a"}),
		AppendStaleRead(nil, StaleRead{Age: time.Second, Rev: 9, Result: command.Result{Body: []byte("v")}}),
		AppendItem(AppendItem(nil, 1, []byte("cmd")), 2, nil),
		AppendAnswer(AppendAnswer(nil, 1, Answered, &command.Result{N: 9, Body: make([]byte, 200)}), 2, Uncertain, nil),
		AppendBody(nil, &command.Event{Name: "n", Session: 4}),
		AppendCopyHeader(nil, &Copy{Index: 7, Rev: 9}, MaxSnapshot),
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
		hostile.Bounded(t, len(b), func() { again, err = read(&Parser{Rest: b}) })
		if err != nil {
			return
		}
		canonical, err := read(&Parser{Rest: again})
		require.NoError(t, err)
		require.Equal(t, again, canonical)
	})
}
