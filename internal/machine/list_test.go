package machine

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// The lengths are those at which the length itself takes one byte more.
func TestAnElementOfAListHasItsLengthInFront(t *testing.T) {
	for _, n := range []int{0, 1, 100, 1<<7 - 3, 1<<7 - 2, 1 << 7, 1<<14 - 4, 1<<14 - 3, 1 << 14, 1 << 20} {
		page := command.KeyList{Entries: []command.KeyEntry{{Key: "a"}, {Value: bytes.Repeat([]byte{7}, n)}, {Key: "z", Rev: 1 << 40}}}
		want := binary.AppendUvarint(nil, 3)
		for i := range page.Entries {
			one := command.Encode(&page.Entries[i])
			want = append(binary.AppendUvarint(want, uint64(len(one))), one...)
		}
		got := command.Encode(&page)
		require.True(t, bytes.HasPrefix(got, want), "a value of %d bytes", n)
		var back command.KeyList
		require.NoError(t, command.Decode(got, &back))
		require.Equal(t, command.Encode(&page), command.Encode(&back))
	}
}

func TestAnElementOfAnOlderVersionDoesNotReadIntoTheNext(t *testing.T) {
	short := []byte{1, 'a'} // a KeyEntry that ends behind its key
	next := command.Encode(&command.KeyEntry{Key: "b", Value: []byte("v"), Rev: 5})
	b := append([]byte{2, byte(len(short))}, short...)
	b = append(append(b, byte(len(next))), next...)
	var page command.KeyList
	require.NoError(t, command.Decode(b, &page))
	require.Equal(t, []command.KeyEntry{{Key: "a"}, {Key: "b", Value: []byte("v"), Rev: 5}}, page.Entries)
}
