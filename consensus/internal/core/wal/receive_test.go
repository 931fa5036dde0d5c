package wal

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

func offered(index, term uint64, size int) (*Offer, []byte) {
	body := []byte(strings.Repeat(fmt.Sprintf("state after %d. ", index), size/14+1)[:size])
	meta := &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: &raftpb.ConfState{Voters: []uint64{7, 8}, AutoLeave: new(false)}}
	return &Offer{Meta: meta, Bytes: int64(size), Sum: sha256.Sum256(body)}, body
}

// deliver brings what is missing, up to so many chunks.
func deliver(in *Incoming, body []byte, chunks int) error {
	for range chunks {
		rest := body[in.Offset():]
		if len(rest) == 0 {
			return nil
		}
		if err := in.Write(rest[:min(len(rest), in.log.opts.ChunkBytes)]); err != nil {
			return err
		}
	}
	return nil
}

func receive(l *Log, o *Offer, body []byte) error {
	in, err := l.Receive(o)
	if err == nil {
		err = deliver(in, body, 1<<20)
	}
	if err == nil {
		err = in.Finish()
	}
	return err
}

func receiving(fsys vfs.FS) Options {
	o := scripted(fsys)
	o.ChunkBytes = 128
	return o
}

// installScript installs a snapshot far ahead of the log, one in the place of entries
// that were never committed, and one right behind the log, with all else between.
func installScript() (steps []step) {
	add := func(s step) { steps = append(steps, s) }
	install := func(index, term uint64, size int, h *raftpb.HardState) {
		o, body := offered(index, term, size)
		add(func(l *Log) error { return receive(l, o, body) })
		add(func(l *Log) error { return l.Install(o.Meta, h) })
	}
	add(func(l *Log) error { return l.Append(hard(2, 7, 5), entries(2, 9, 2, 600), true) })
	install(40, 3, 700, hard(3, 8, 40))
	add(func(l *Log) error { return l.Append(nil, entries(41, 44, 3, 500), true) })
	install(43, 4, 0, hard(5, 7, 43))
	add(func(l *Log) error { return l.Append(hard(5, 7, 44), entries(44, 46, 5, 300), true) })
	add(func(l *Log) error { return l.SaveSnapshot(45, voters, nothing) })
	add(func(l *Log) error { return l.Compact(45) })
	install(47, 5, 300, nil)
	add(func(l *Log) error { return l.Append(nil, entries(48, 48, 6, 10), true) })
	return steps
}

func playSteps(o Options, steps []step, each func(*Log)) (reached int, err error) {
	l, err := Create(o, voters)
	if err != nil {
		return 0, err
	}
	each(l)
	for i, s := range steps {
		if err := s(l); err != nil {
			return i + 1, err
		}
		each(l)
	}
	return len(steps) + 1, nil
}

// RF-07, RF-23: whenever the power goes, the log is the one before or the one behind
// the snapshot, and what was half received is gone.
func TestPowerLostAtAnyOperationOfAnInstallLosesNothingAcknowledged(t *testing.T) {
	testsize.Medium(t)
	var states []content
	steps, ref := installScript(), vfs.NewMem()
	_, err := playSteps(receiving(ref), steps, func(l *Log) { states = append(states, contentOf(t, l)) })
	require.NoError(t, err)
	require.Equal(t, "47/5/[7 8]", states[len(states)-1].snapshot)
	t.Logf("%d operations", ref.Count())
	for at := uint64(1); at <= ref.Count()+1; at++ {
		for kind, lose := range losses() {
			mem := vfs.NewMem()
			mem.HaltAt(at)
			reached, err := playSteps(receiving(mem), steps, func(*Log) {})
			require.Equal(t, at <= ref.Count(), err != nil)
			lose(mem)
			msg := fmt.Sprintf("%s at %d", kind, at)
			l, err := Open(receiving(mem))
			if errors.Is(err, ErrNotFound) && reached == 0 {
				continue
			}
			require.NoError(t, err, msg)
			c := contentOf(t, l)
			requireOneOf(t, c, states, reached, msg)
			names, err := mem.List("data/raft")
			require.NoError(t, err)
			require.NotContains(t, names, receiptTmp, msg)
			last := c.base + uint64(len(c.entries))
			require.NoError(t, l.Append(hard(9, 9, last), entries(last+1, last+2, 9, 900), true))
			c = contentOf(t, l)
			lose(mem)
			require.Equal(t, c, contentOf(t, opened(t, receiving(mem))), msg)
		}
	}
}

func TestAFullDiskStopsAnInstallAndRoomLetsItGoOn(t *testing.T) {
	testsize.Medium(t)
	var states []content
	_, err := playSteps(receiving(vfs.NewMem()), installScript(), func(l *Log) { states = append(states, contentOf(t, l)) })
	require.NoError(t, err)
	met := 0
	for room := int64(2 << 10); room < 12<<10; room += 200 {
		mem := vfs.NewMem()
		l := created(t, receiving(mem))
		for i, s := range installScript() {
			mem.Room(max(room, mem.Used()))
			err := s(l)
			for more := int64(100); err != nil; more += 300 {
				met++
				var full *FullError
				require.ErrorAs(t, err, &full)
				require.Equal(t, states[i], contentOf(t, l))
				mem.Room(mem.Used() + more)
				err = s(l)
			}
			require.Equal(t, states[i+1], contentOf(t, l))
		}
		require.NoError(t, l.Close())
		require.Equal(t, states[len(states)-1], contentOf(t, opened(t, receiving(mem))))
	}
	require.Greater(t, met, 50)
}

func TestAReceiptGoesOnWhereItWasCutAndARestartDropsIt(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, receiving(mem))
	offer, body := offered(30, 2, 1000)
	in, err := l.Receive(offer)
	require.NoError(t, err)
	require.NoError(t, deliver(in, body, 3))
	require.EqualValues(t, 3*128, in.Offset())
	require.Zero(t, in.Safe(), "nothing counts before it is synced")
	require.ErrorIs(t, l.Install(offer.Meta, nil), ErrInvalid, "it is not whole")
	require.ErrorIs(t, in.Write(body[:100]), ErrInvalid, "not a whole chunk")

	again, _ := offered(30, 2, 1000)
	in, err = l.Receive(again)
	require.NoError(t, err)
	require.EqualValues(t, 3*128, in.Offset(), "another sender goes on")
	require.EqualValues(t, 3*128, in.Safe())
	mem.Crash()
	l = opened(t, receiving(mem))
	in, err = l.Receive(offer)
	require.NoError(t, err)
	require.Zero(t, in.Offset(), "a restart drops it")
	require.NoError(t, deliver(in, body, 3))

	other, otherBody := offered(31, 2, 500)
	require.NoError(t, receive(l, other, otherBody))
	require.ErrorIs(t, l.Install(offer.Meta, nil), ErrInvalid, "it was dropped for a newer one")
	require.NoError(t, l.Install(other.Meta, hard(2, 0, 31)))
	require.NoError(t, l.Install(other.Meta, hard(2, 0, 31)), "it is installed")
	_, err = l.Receive(offer)
	require.ErrorIs(t, err, ErrInvalid, "the log has a newer one")
	require.ErrorIs(t, l.SaveSnapshot(30, voters, nothing), raft.ErrSnapOutOfDate)
	_, err = l.Term(30)
	require.ErrorIs(t, err, raft.ErrCompacted)
	require.EqualValues(t, "31/2/[7 8]", contentOf(t, l).snapshot)
}

// What is left of it would be of no use, and would keep the room from the log.
func TestASnapshotThatFindsNoRoomLeavesNothingOnTheDisk(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, receiving(mem))
	used := mem.Used()
	mem.Room(used + 1000)
	offer, body := offered(30, 2, 2000)
	var full *FullError
	require.ErrorAs(t, receive(l, offer, body), &full)
	require.Equal(t, used, mem.Used())
	mem.Room(used + 8000)
	require.NoError(t, receive(l, offer, body), "and can be received again")
	require.NoError(t, l.Install(offer.Meta, nil))
}

// Each single byte that the disk changes before the file is complete is found.
func TestNoDamagedSnapshotIsInstalled(t *testing.T) {
	testsize.Medium(t)
	offer, body := offered(30, 2, 500)
	end := 1
	for at := 0; at < end; at++ {
		mem := vfs.NewMem()
		l := created(t, receiving(mem))
		in, err := l.Receive(offer)
		require.NoError(t, err)
		require.NoError(t, deliver(in, body, 100))
		f, err := mem.Open("data/raft/" + receiptTmp)
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		end = int(size)
		b := make([]byte, 1)
		_, err = f.ReadAt(b, int64(at))
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{b[0] ^ 1<<(at%8)}, int64(at))
		require.NoError(t, err)
		require.Error(t, in.Finish(), at)
		require.ErrorIs(t, l.Install(offer.Meta, nil), ErrInvalid)
		_, err = mem.Stat("data/raft/" + receiptTmp)
		require.Error(t, err, "it is gone")
		require.NoError(t, receive(l, offer, body), "and can be received again")
		require.NoError(t, l.Install(offer.Meta, nil))
	}
	require.Greater(t, end, 500)
}

func TestASnapshotThatIsNotTheOfferedOneIsRefused(t *testing.T) {
	l := created(t, receiving(vfs.NewMem()))
	offer, body := offered(30, 2, 500)
	body[200] ^= 1
	require.ErrorIs(t, receive(l, offer, body), ErrInvalid)
	require.ErrorIs(t, l.Install(offer.Meta, nil), ErrInvalid)
}

func TestAnOfferTellsTheBytesOfASnapshot(t *testing.T) {
	from, to := created(t, receiving(vfs.NewMem())), created(t, receiving(vfs.NewMem()))
	require.NoError(t, from.Append(hard(2, 7, 8), entries(2, 8, 2, 10), true))
	want, body := offered(8, 2, 1500)
	require.NoError(t, from.SaveSnapshot(8, want.Meta.GetConfState(), func(w io.Writer) error { _, err := w.Write(body); return err }))
	_, r, err := from.OpenSnapshot()
	require.NoError(t, err)
	got, err := r.Offer()
	require.NoError(t, err)
	require.True(t, got.same(want))
	n, err := r.Bytes()
	require.NoError(t, err)
	require.EqualValues(t, len(body), n)
	all, err := r.ReadAll()
	require.NoError(t, err)
	require.Equal(t, body, all)
	require.NoError(t, r.Close())
	require.NoError(t, receive(to, got, all))
	require.NoError(t, to.Install(got.Meta, hard(2, 0, 8)))
	require.Equal(t, contentOf(t, from).body, contentOf(t, to).body)
}
