package aged

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// proof opens every session that can be resumed.
var proof = []byte("proof")

func (b *builder) openResumable(node string) *client {
	return b.openWith(command.OpenSession{Node: node, Boot: 1, Seal: command.Seal(proof)})
}

// resume adds the command with which another process takes a session over.
func (b *builder) resume(c *client, origin uint64) {
	b.nonce++
	b.add(nil, command.OpResume, &command.Resume{
		Session: c.id, Proof: proof, Seal: command.Seal(proof), Node: "next", Boot: firstBoot, Nonce: b.nonce, Origin: origin, Process: 1,
	})
	c.seq = command.Sequences(command.BootOf(c.seq) + 1)
}

// firstBoot is large so that its records are.
const firstBoot = 1 << 63

// sessions leaves many open sessions, and some that are suspended, resumed, and behind with their
// acknowledgements.
func (b *builder) sessions() {
	for i := range many {
		b.openWith(command.OpenSession{Node: name("node", i), Boot: 1, Origin: uint64(i + 1)})
	}
	b.do(b.openResumable("suspended"), command.OpSuspend, nil)
	b.resume(b.openResumable("resumed"), 0)

	slow := b.open("slow")
	unacknowledged := func(op command.Op, body command.Message, want command.Code) *call {
		c := b.add(slow, op, body)
		c.Floor, c.accept = 0, []command.Code{want}
		return c
	}
	unacknowledged(command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "slow"}, command.OK)
	unacknowledged(command.OpAdd, &command.Add{Name: "aged/slow", Delta: 1}, command.OK)
	unacknowledged(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "aged/slow"}}}, command.OK).Done = []uint64{2}
	b.commit()

	// A refusal at a limit is stored with its cause.
	b.do(b.app, command.OpBounds, &command.Bounds{Counters: 1})
	unacknowledged(command.OpAdd, &command.Add{Name: "refused", Delta: 1}, command.Full)
	b.do(b.app, command.OpBounds, &command.Bounds{Counters: 100_000})

	if b.version >= version.RepeatedRefusals {
		b.do(b.app, command.OpBounds, &command.Bounds{Outstanding: 2})
		unacknowledged(command.OpAdd, &command.Add{Name: "aged/slow", Delta: 1}, command.WindowFull)
		b.do(b.app, command.OpBounds, &command.Bounds{Outstanding: 4096})
	}
}
