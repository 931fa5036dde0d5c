// Package stored is the form in which an outbox keeps a task, and what package outbox needs of
// package workqueue beyond its public API.
package stored

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// Format is the first byte of an encoding: the cluster version whose fields of a task it has. Use a
// later one only for the tasks that need it, so that older relays can read the others.
const Format = version.Third

// ErrNewer reports an intact encoding that only a later release can read.
var ErrNewer = errors.New("a newer release has written the row")

// Task is a submit that has been checked but not sent.
type Task struct {
	Queue string
	Spec  command.TaskSpec
	Made  int64 // Unix ns; the delay and the deadline of Spec count from it
	Need  uint8 // the cluster version that the options need
	Once  command.OnceKey
	Saga  []byte // the Data of a saga.Prepared, in place of Spec
}

// Fields codes the task. It is stored in users' databases.
func (t *Task) Fields(k *codec.Coder) {
	k.String(&t.Queue)
	t.Spec.Fields(k)
	k.Int64(&t.Made)
	k.Uint8(&t.Need)
	k.String(&t.Once.Key)
	k.Bytes(&t.Once.Digest)
	k.Bytes(&t.Saga)
}

// Encode returns the format, the fields, and a checksum of both.
func (t *Task) Encode() []byte {
	k := codec.Writer(append(make([]byte, 0, len(t.Spec.Payload)+128), Format), Format)
	t.Fields(&k)
	return binary.BigEndian.AppendUint32(k.Written(), crc32.ChecksumIEEE(k.Written()))
}

// Decode returns a task that aliases b. The error is ErrNewer or consensus.ErrInvalid.
func Decode(b []byte) (*Task, error) {
	end := len(b) - crc32.Size
	if end < 1 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return nil, fmt.Errorf("%w: checksum mismatch (%d bytes): the row is damaged, or was not written by package outbox", consensus.ErrInvalid, len(b))
	}
	if b[0] > Format {
		return nil, fmt.Errorf("%w, in format %d: upgrade this program", ErrNewer, b[0])
	}
	var t Task
	if err := command.DecodeAt(b[1:end], &t, b[0]); err != nil {
		return nil, fmt.Errorf("%w: %w", consensus.ErrInvalid, err)
	}
	return &t, nil
}
