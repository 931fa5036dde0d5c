package command

import (
	"encoding/binary"
	"math/bits"
)

// Most transactions are plain puts: one KeyPut without a condition, a lifetime or tasks. The general coder spends
// more on their dozen empty fields than on the key and the value, so these two functions code them directly. The
// bytes are those of [Txn.Fields].

const (
	plainPutHead = "\x00\x00\x01"     // no guards, no checks, one operation
	plainPutTail = "\x00\x00\x00\x00" // no session, no TTL, no old value; no tasks
)

// isPlainPut reports whether c has nothing but a key and a value.
func (c *Txn) isPlainPut() bool {
	if len(c.Ops) != 1 || len(c.Guards)+len(c.Checks)+len(c.Submits) > 0 {
		return false
	}
	op := &c.Ops[0]
	return op.Kind == KeyPut && op.Session == 0 && op.TTL == 0 && !op.WantOld && !op.RealTime
}

func appendPlainPut(b []byte, op *KeyOp) []byte {
	const fixed = 4 // the kind and three empty fields
	b = append(b, plainPutHead...)
	b = binary.AppendUvarint(b, uint64(fixed+prefixedLen(len(op.Key))+prefixedLen(len(op.Value))))
	b = append(b, byte(KeyPut))
	b = append(binary.AppendUvarint(b, uint64(len(op.Key))), op.Key...)
	b = append(binary.AppendUvarint(b, uint64(len(op.Value))), op.Value...)
	return append(b, plainPutTail...)
}

// prefixedLen returns the size of n bytes with their length in front.
func prefixedLen(n int) int { return n + (bits.Len(uint(n)|1)+6)/7 }

// ReadPlainPut returns the key and the value of an encoded [Txn] if that is a valid plain put. Both alias body. It
// may fail for an unusual encoding of one, so its caller must be able to decode the transaction in full.
func ReadPlainPut(body []byte) (key, value []byte, ok bool) {
	if len(body) < len(plainPutHead) || string(body[:len(plainPutHead)]) != plainPutHead {
		return nil, nil, false
	}
	op, tasks := cutPrefixed(body[len(plainPutHead):])
	if len(op) == 0 || op[0] != byte(KeyPut) || string(tasks) != plainPutTail[3:] {
		return nil, nil, false
	}

	key, rest := cutPrefixed(op[1:])
	value, rest = cutPrefixed(rest)
	valid := len(key) > 0 && len(key) <= MaxKey && len(value) <= MaxTxnBytes
	return key, value, valid && string(rest) == plainPutTail[:3]
}

// cutPrefixed splits off bytes that have their length in front. Both results are nil if b is malformed.
func cutPrefixed(b []byte) (field, rest []byte) {
	n, at := binary.Uvarint(b)
	switch {
	case at <= 0 || n > uint64(len(b)-at):
		return nil, nil
	case n == 0:
		return nil, b[at:]
	}
	end := at + int(n)
	return b[at:end:end], b[end:]
}
