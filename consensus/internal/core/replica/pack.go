package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

const (
	maxQueued      = 16_384   // commands; Enqueue refuses beyond it
	maxQueuedBytes = 16 << 20 // and their bytes
	// Above the 64 MiB that one node may have outstanding, because it repeats what is refused.
	maxWrites      = 65_536
	maxWriteBytes  = 80 << 20
	maxPacked      = 512 // commands of one entry
	maxPackedBytes = 256 << 10

	// maxBatchWait limits how long commands wait for earlier appends. On a slow disk they would
	// otherwise miss the next sync, and take three syncs instead of two.
	maxBatchWait = 50 * msec
)

// queue holds encoded commands until they are packed.
type queue struct {
	cmds  [][]byte
	bytes int
}

// Enqueue queues an encoded command in a line, see [Line]. It refuses, and nothing
// happens, if this replica does not serve or the line is full. cmd must not change
// any more. What is still queued when leadership is lost is dropped: see Work.Lost.
func (r *Replica) Enqueue(line Line, cmd []byte) (accepted bool) {
	q := &r.queues[line]
	most, mostBytes := maxQueued, maxQueuedBytes
	if line == Writes {
		most, mostBytes = maxWrites, maxWriteBytes
	}
	full := len(q.cmds) >= most || q.bytes+len(cmd) > mostBytes && len(q.cmds) > 0
	if !r.Serving() || full {
		return false
	}
	q.cmds = append(q.cmds, cmd)
	q.bytes += len(cmd)
	return true
}

// DropQueued forgets the commands that are queued and not packed, and returns how
// many they were: for a shell that tells their callers that nothing happened.
func (r *Replica) DropQueued() int {
	n := r.queued()
	r.queues = [Lines]queue{}
	return n
}

func (r *Replica) queued() (n int) {
	for _, q := range r.queues {
		n += len(q.cmds)
	}
	return n
}

// pack proposes all prompt commands, and as many others as the backlog and the load allow.
// What queues up while Depth appends are under way is the next batch.
func (r *Replica) pack(now Now) []Packed {
	batching := r.flight.entries >= r.depth && now.Mono-r.latencies.newest.began < maxBatchWait+r.late.allowance(0)
	if !r.office.serving || batching || r.held {
		return nil
	}
	clock := r.office.clock(now.Mono)
	prompt, writes, bulk := &r.queues[Prompt], &r.queues[Writes], &r.queues[Bulk]
	tasks, _ := r.load.admit(bulk.cmds, now.Mono)
	r.backlog.arrive(r.load.applied, now.Mono)
	n, bytes := r.backlog.admit(writes.cmds, bulk.cmds[:tasks], now.Mono)
	n[Prompt], bytes[Prompt] = len(prompt.cmds), prompt.bytes
	ahead := n[Prompt] + n[Writes]
	own, expires := r.chore(clock, ahead > 0)
	if ahead+n[Bulk] == 0 && own == nil {
		return nil
	}
	if ahead > 0 {
		r.load.accompany(now.Mono)
	}
	// It may write into the array of prompt behind its end, which harms nothing if raft refuses.
	cmds := append(append(prompt.cmds, writes.cmds[:n[Writes]]...), bulk.cmds[:n[Bulk]]...)
	stamp := command.Stamp{Proposer: r.proposer, Number: r.number, Clock: clock, Wall: now.Wall, Version: r.timers.version}
	entries, packed := compose(stamp, cmds, own)
	err := r.raw.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(r.id), Entries: entries})
	if err != nil { // not appended: a transfer is under way, or too much is not committed
		r.held = true
		return nil
	}
	r.number += uint64(len(entries))
	r.office.stamped(clock, expires)
	size := 0
	for _, e := range entries {
		size += len(e.GetData())
	}
	r.load.depart(size, bytes[Bulk], now.Mono)
	r.backlog.depart(bytes, r.load.packed, now.Mono)
	for line := range r.queues {
		r.queues[line].leave(n[line], bytes[line])
	}
	return divide(packed, n)
}

// leave takes the first commands out.
func (q *queue) leave(n, bytes int) {
	clear(q.cmds[:n])
	if q.cmds, q.bytes = q.cmds[n:], q.bytes-bytes; len(q.cmds) == 0 {
		q.cmds = nil // the array with all that has left
	}
}

// divide says of which line the commands of entries are, given how many each line has in all.
func divide(packed []Packed, left [Lines]int) []Packed {
	for i := range packed {
		p := &packed[i]
		rest := p.Commands[Prompt]
		for line := range left {
			n := min(rest, left[line])
			p.Commands[line] = n
			left[line] -= n
			rest -= n
		}
	}
	return packed
}

// compose makes entries of the commands. The leader's own command comes last, so
// that the others keep their places and an Expire finds every renewal before it.
func compose(stamp command.Stamp, cmds [][]byte, own []byte) (entries []*raftpb.Entry, packed []Packed) {
	for len(cmds) > 0 || own != nil {
		n, bytes := fit(cmds)
		part := cmds[:n:n]
		cmds = cmds[n:]
		stamp.Number++
		if n > 0 {
			packed = append(packed, Packed{Number: stamp.Number, Commands: [Lines]int{n}})
		}
		if len(cmds) == 0 && own != nil {
			part, own = append(part, own), nil
		}
		// Allocated once: 4 bytes for the length of each command, 64 for the stamp.
		data := command.AppendEntry(make([]byte, 0, bytes+4*len(part)+64), stamp, part)
		entries = append(entries, &raftpb.Entry{Data: data})
	}
	return entries, packed
}

// fit returns how many commands go into one entry: at least one.
func fit(cmds [][]byte) (n, bytes int) {
	for n < len(cmds) && n < maxPacked && (n == 0 || bytes+len(cmds[n]) <= maxPackedBytes) {
		bytes += len(cmds[n])
		n++
	}
	return n, bytes
}
