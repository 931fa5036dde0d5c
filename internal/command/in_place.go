package command

import "github.com/clatter-go/clatter/internal/codec"

// headRoom is the space before a body for the other fields of its command. Long lists in Done need more.
const headRoom = 32

// perElement is the bytes that an element of a list takes beside its keys and values, mostly.
const perElement = 16

// NewCmd returns a command with the encoding of body. That of a transaction, whose values may be large, leaves
// room for [Cmd.EncodeInPlace], and may be [Cmd.Joinable].
func NewCmd(op Op, body Message) Cmd {
	txn, ok := body.(*Txn)
	if !ok || len(txn.Submits) > 0 {
		return Cmd{Op: op, Body: Encode(body)}
	}

	size := headRoom + perElement
	for i := range txn.Ops {
		size += perElement + len(txn.Ops[i].Key) + len(txn.Ops[i].Value)
	}
	for i := range txn.Checks {
		size += perElement + len(txn.Checks[i].Key)
	}

	buffer := make([]byte, headRoom, size)
	if txn.isPlainPut() {
		buffer = appendPlainPut(buffer, &txn.Ops[0])
	} else {
		buffer = Append(buffer, txn)
	}
	joinable := op == OpTxn && len(txn.Ops) == 1 && !txn.Ops[0].WantOld && len(buffer) <= maxJoinable
	return Cmd{Op: op, Body: buffer[headRoom:], buffer: buffer, joinable: joinable}
}

// EncodeInPlace is like [Cmd.Encode], but writes around the body if [NewCmd] has left room there. Of all copies of
// a command, only one may call it, and only once. The others must be [Cmd.Detached].
func (c *Cmd) EncodeInPlace() []byte {
	if len(c.Body) == 0 || len(c.buffer) != headRoom+len(c.Body) || &c.buffer[headRoom] != &c.Body[0] {
		return c.Encode()
	}

	head := codec.Writer(c.buffer[:0:headRoom], 0)
	c.headFields(&head)
	head.Count(len(c.Body))
	at := headRoom - len(head.Written())
	if at < 0 {
		return c.Encode()
	}

	copy(c.buffer[at:], head.Written())
	k := codec.Writer(c.buffer[at:], 0)
	c.tailFields(&k)
	return k.Written()
}

// Detached returns a copy of c whose encoding does not overwrite that of c. It is for repeating a refused
// command, so it is not [Cmd.Joinable].
func (c Cmd) Detached() Cmd {
	c.buffer, c.joinable = nil, false
	return c
}
