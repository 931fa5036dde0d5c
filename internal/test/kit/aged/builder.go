package aged

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// builder writes log entries and applies them. It keeps the first error and then does nothing, so that
// its callers need no checks.
type builder struct {
	m       *machine.Machine
	version int
	thin    bool // see bulk
	err     error

	index, clock uint64
	wall         int64
	nonce        uint64
	app          *client // the session for commands that need no particular one

	pending []call // the commands of the next entry
}

// client is a session with its last sequence number.
type client struct {
	id  command.SessionID
	seq uint64
}

// call is a command and the answers that it may get.
type call struct {
	command.Cmd
	accept []command.Code
}

const term = 2

// add puts a command into the next entry, unless the cluster version does not have it. c is nil for a
// command without a session. The result is valid until the next command is added.
func (b *builder) add(c *client, op command.Op, body command.Message) *call {
	one := call{Op: op, accept: []command.Code{command.OK, command.Queued}}
	if op.Since() > b.version {
		return &one
	}
	if body != nil {
		one.Body = command.Encode(body)
	}
	if c != nil {
		c.seq++
		one.Session, one.Seq, one.Floor = c.id, c.seq, c.seq
	}
	b.pending = append(b.pending, one)
	return &b.pending[len(b.pending)-1]
}

// commit applies the next entry, and returns its outcome.
func (b *builder) commit() command.Outcome {
	calls := b.pending
	b.pending = nil
	if b.err != nil || len(calls) == 0 {
		return command.Outcome{}
	}
	cmds := make([][]byte, len(calls))
	for i := range calls {
		cmds[i] = command.Encode(&calls[i].Cmd)
	}
	b.wait(time.Millisecond)
	b.index++
	stamp := command.Stamp{Clock: b.clock, Wall: b.wall, Version: uint8(b.m.Version())}
	out, err := b.m.Apply(b.index, term, command.AppendEntry(nil, stamp, cmds))
	b.check(err)
	for i, a := range out.Answers {
		if !slices.Contains(calls[i].accept, a.Result.Code) {
			b.check(fmt.Errorf("command %d with the body %.80q was answered with code %d: %.200q", calls[i].Op, calls[i].Body, a.Result.Code, a.Result.Body))
		}
	}
	return out
}

// do applies a command, after those that were added, and returns its result.
func (b *builder) do(c *client, op command.Op, body command.Message) command.Result {
	b.add(c, op, body)
	if answers := b.commit().Answers; len(answers) > 0 {
		return answers[len(answers)-1].Result
	}
	return command.Result{}
}

// bulk returns n, the number of tiny records that it takes to fill their section. A thin state has fewer
// of them, and is otherwise the same.
func (b *builder) bulk(n int) int {
	if b.thin {
		return many
	}
	return n
}

// wait advances both clocks.
func (b *builder) wait(d time.Duration) { b.clock, b.wall = b.clock+uint64(d), b.wall+int64(d) }

func (b *builder) check(err error) {
	if b.err == nil && err != nil {
		b.err = fmt.Errorf("entry %d: %w", b.index, err)
	}
}

// open opens a session that outlasts the tests.
func (b *builder) open(node string) *client {
	return b.openWith(command.OpenSession{Node: node, Boot: 1})
}

func (b *builder) openWith(c command.OpenSession) *client {
	b.nonce++
	c.TTL, c.Nonce = long, b.nonce
	return &client{id: command.SessionID(b.do(nil, command.OpOpenSession, &c).N)}
}

// name returns a name of the greatest length that commands accept.
func name(kind string, i int) string {
	short := fmt.Sprintf("aged/%s/%05d", kind, i)
	return short + strings.Repeat(".", 256-len(short))
}

// value returns n bytes that depend on i.
func value(i, n int) []byte {
	word := fmt.Sprint(i, " ")
	return []byte(strings.Repeat(word, n/len(word)+1)[:n])
}
