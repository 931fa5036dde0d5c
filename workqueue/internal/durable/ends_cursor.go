package durable

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// cursorFormat starts the text of a cursor. Users store cursors, so another layout needs another prefix, and this
// one must stay readable.
const cursorFormat = "1"

// cursor is a follower's position. A follower reads in rounds, each up to the revision of its first page. The
// queue's counters say how many ends a round has, and those that do not come were missed.
type cursor struct {
	base, queue uint64      // as in command.EndList
	at          command.Rev // the last end that was passed
	upTo        command.Rev // the end of the round
	ever        uint64      // all ends up to upTo
	owed        uint64      // those of them that are neither yielded nor reported as missed
}

// Fields codes the cursor.
func (c *cursor) Fields(k *codec.Coder) {
	k.Uint64(&c.base)
	k.Uint64(&c.queue)
	k.Uint64((*uint64)(&c.at))
	k.Uint64((*uint64)(&c.upTo))
	k.Uint64(&c.ever)
	k.Uint64(&c.owed)
}

// cursorScope returns the seed of the checksum, which ties a cursor to one queue and one set of states.
func cursorScope(queue string, states uint64) uint32 {
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", states, queue))
}

// text returns the cursor with its checksum, in characters that are safe in a URL and in a shell.
func (c *cursor) text(scope uint32) string {
	// Not command.Encode, whose allocations a follower would pay for each end.
	k := codec.Writer(make([]byte, 0, 64), 0)
	c.Fields(&k)
	b := k.Written()
	b = binary.BigEndian.AppendUint32(b, crc32.Update(scope, crc32.IEEETable, b))

	text := append(make([]byte, 0, 96), cursorFormat...)
	return string(base64.RawURLEncoding.AppendEncode(text, b))
}

// parseCursor reads what text has returned for the same scope.
func parseCursor(text string, scope uint32) (c cursor, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(text, cursorFormat))
	if err != nil || len(b) <= crc32.Size {
		return cursor{}, false
	}

	err = command.Decode(b[:len(b)-crc32.Size], &c)
	return c, err == nil && c.text(scope) == text
}
