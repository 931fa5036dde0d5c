package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// composer makes the entries of proposals. Raft copies what it appends, so one buffer can serve them all. Raft
// does not promise that, however, so the buffer is used again only after the copy has been seen.
type composer struct {
	buffer codec.Scratch
	lent   *byte // the first of the last proposed entry, while Raft may refer to it
}

// compose makes entries of the commands. The leader's own command comes last, so
// that the others keep their places and an Expire finds every renewal before it.
func (c *composer) compose(stamp command.Stamp, cmds [][]byte, own []byte) (entries []*raftpb.Entry, packed []Packed) {
	if c.lent != nil {
		*c = composer{}
	}

	const stampBytes, lengthBytes = 64, 4
	size := stampBytes + len(own)
	for _, cmd := range cmds {
		size += lengthBytes + len(cmd)
	}
	buffer := c.buffer.Take()
	*buffer = slices.Grow(*buffer, size+stampBytes*(len(cmds)/maxPacked+2*size/maxPackedBytes))

	for len(cmds) > 0 || own != nil {
		n := fit(cmds)
		part := cmds[:n:n]
		cmds = cmds[n:]
		stamp.Number++
		if n > 0 {
			packed = append(packed, Packed{Number: stamp.Number, Commands: [Lines]int{n}})
		}
		if len(cmds) == 0 && own != nil {
			part, own = append(part, own), nil
		}

		at := len(*buffer)
		*buffer = command.AppendEntry(*buffer, stamp, part)
		entries = append(entries, &raftpb.Entry{Data: slices.Clip((*buffer)[at:])})
	}
	return entries, packed
}

// lend records that Raft has accepted the entries.
func (c *composer) lend(entries []*raftpb.Entry) { c.lent = &entries[len(entries)-1].GetData()[0] }

// reclaim takes the buffer back if the entries that Raft has just appended are copies.
func (c *composer) reclaim(appended []*raftpb.Entry) {
	if len(appended) == 0 {
		return
	}
	if data := appended[len(appended)-1].GetData(); len(data) > 0 && &data[0] != c.lent {
		c.lent = nil
	}
}

// fit returns how many commands go into one entry: at least one.
func fit(cmds [][]byte) (n int) {
	for bytes := 0; n < len(cmds) && n < maxPacked && (n == 0 || bytes+len(cmds[n]) <= maxPackedBytes); n++ {
		bytes += len(cmds[n])
	}
	return n
}
