package command

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommandHasTheSameBytesWhenItIsEncodedInPlace(t *testing.T) {
	for name, change := range map[string]func(*Cmd){
		"plain":         func(*Cmd) {},
		"long numbers":  func(c *Cmd) { c.Session, c.Seq, c.Floor = 1<<63, 1<<63, 1<<63 },
		"long list":     func(c *Cmd) { c.Done = make([]uint64, 100) },
		"last fields":   func(c *Cmd) { c.Once, c.Waited = OnceKey{Key: "once", Digest: make([]byte, 32)}, 7 },
		"short tail":    func(c *Cmd) { c.Waited = 7 },
		"another body":  func(c *Cmd) { c.Body = make([]byte, len(c.Body)) },
		"a part of it":  func(c *Cmd) { c.Body = c.Body[:3] },
		"an empty body": func(c *Cmd) { c.Body = nil },
	} {
		for _, size := range []int{0, 100, 200, 20_000} {
			txn := &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: bytes.Repeat([]byte{1}, size)}}}
			c := NewCmd(OpTxn, txn)
			require.Equal(t, Encode(txn), c.Body)

			c.Session, c.Seq, c.Floor = 1, 3, 2
			change(&c)
			want := c.Encode()
			require.Equal(t, want, c.EncodeInPlace(), "%s, %d bytes", name, size)
			require.Equal(t, want, c.Encode(), "the body is unchanged")
		}
	}
}

func TestOnlyTheFirstEncodingOfACommandSharesItsBody(t *testing.T) {
	c := NewCmd(OpTxn, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: []byte("value")}}})
	c.Seq = 1
	first, want := c.EncodeInPlace(), c.Encode()
	require.Same(t, &c.Body[0], &first[len(first)-len(c.Body)])

	repeat := c.Detached()
	repeat.Seq = 2
	require.Equal(t, repeat.Encode(), repeat.EncodeInPlace())
	require.Equal(t, want, first)
}
