package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport"
)

func TestALongAlarmIsSplitIntoPackets(t *testing.T) {
	var suspects, got []incarnation
	for i := range 300 {
		suspects = append(suspects, incarnation{fmt.Sprint(strings.Repeat("n", i%60+1), i), 1 << (i % 64)})
	}
	for _, msg := range encodeAlarms(suspects) {
		require.Less(t, len(msg), transport.MaxPacket-uncounted, "memberlist adds a byte")
		require.EqualValues(t, msgAlarm, msg[0])
		got = append(got, decodeAlarm(msg[1:])...)
	}
	require.Equal(t, suspects, got)
}

func TestAcksAreFoundInWholeMessagesOnly(t *testing.T) {
	ours := []byte("\x02\x82\xa7Payload\xc0\xa5SeqNo\xce\x80\x00\x00\x02")
	memberlists := []byte("\x02\x82\xa7Payload\xc0\xa5SeqNo\x07")
	packet := slices.Concat([]byte{wireChecksum, 0, 0, 0, 0, wireCompound, 2, 0, byte(len(memberlists)), 0, byte(len(ours))}, memberlists, ours)
	acks := func(b []byte) (seqs []uint32) {
		acksIn(b, func(seq uint32) { seqs = append(seqs, seq) })
		return seqs
	}
	require.Equal(t, []uint32{seqOurs | 2}, acks(ours))
	require.Equal(t, []uint32{seqOurs | 2}, acks(packet))
	for n := range packet {
		require.Empty(t, acks(packet[:n]), "the first %d bytes", n)
	}
}
