//go:build linux

package main

import (
	"time"

	"github.com/clatter-go/clatter/internal/wire"
)

// encode returns n as kv.Map would store it.
func encode(n int64) []byte {
	value, _ := wire.Marshal(n) // an integer always encodes
	return value
}

// number decodes a stored number. A missing value is zero.
func number(value []byte) (n int64) {
	if len(value) == 0 {
		return 0
	}
	if err := wire.Unmarshal(value, &n); err != nil {
		fail("decode a stored number", err)
	}
	return n
}

// slowNumber takes a moment to decode, so that a view's readers run between the keys of a transaction.
type slowNumber int64

func (n *slowNumber) UnmarshalMsgpack(value []byte) error {
	time.Sleep(time.Millisecond)
	*n = slowNumber(number(value))
	return nil
}
