package membership

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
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

// The answers are memberlist's own, with a payload of each length that it encodes differently.
func TestMemberlistAnswersAndRelaysPings(t *testing.T) {
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		nodes := group(t, mem, 3, seedsOf(3))
		defer stopAll(nodes...)
		var got sync.Map
		answered := func(seq uint32) { got.Store(seq, true) }
		nodes[0].port.answered.Store(&answered)
		seq := uint32(seqOurs | 1<<30)
		for _, size := range []int{0, 1, 31, 32, 255, maxRumour} {
			nodes[1].Piggyback(func() []byte { return make([]byte, size) }, func(string, []byte) {})
			for _, via := range []process{{}, nodes[2].process()} {
				seq++
				nodes[0].perform(actions{pings: []ping{{to: nodes[1].process(), via: via, seq: seq}}})
				eventually(t, time.Second, func() bool { _, ok := got.Load(seq); return ok }, fmt.Sprint(size, " bytes through ", via))
			}
		}
	})
}
