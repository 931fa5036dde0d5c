package aged_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func eachVersion(t *testing.T, test func(t *testing.T, v int)) {
	for v := version.First; v <= version.Newest; v++ {
		t.Run(fmt.Sprint("v", v), func(t *testing.T) { test(t, v) })
	}
}

// Observing every value is slow, so this test leaves out the bulk of the records that are all alike.
func TestEveryStoredFieldIsSetAndEveryTableExceedsABatch(t *testing.T) {
	testsize.Large(t)
	eachVersion(t, func(t *testing.T, v int) {
		if v < version.Newest { // closed versions gain no fields
			testsize.Large(t)
		}
		m, err := aged.BuildThin(v)
		require.NoError(t, err)
		fields, ran := observe(m)
		assertEveryField(t, v, fields, ran)
		for _, s := range sectionsOf(m.Encode()) {
			assert.Greater(t, s.records(fields), s.least().records, "records of section %d", s.tag)
		}
	})
}

func TestEverySectionExceedsTheBuffersAndIsReadWhole(t *testing.T) {
	testsize.Large(t)
	eachVersion(t, func(t *testing.T, v int) {
		m, err := aged.Build(v)
		require.NoError(t, err)
		state := m.Encode()
		for _, s := range sectionsOf(state) {
			assert.Greater(t, s.to-s.from, s.least().bytes, "bytes of section %d", s.tag)
		}
		requireReadWhole(t, state)
	})
}

func assertEveryField(t *testing.T, v int, fields []*field, ran map[line]bool) {
	src := newSource(t)
	problems := src.unset(fields)
	if v == version.Newest { // older versions skip the newer fields
		problems = append(problems, src.unreached(ran)...)
	}
	problems, unused := withoutExceptions(problems)
	if v == version.Newest {
		assert.Empty(t, unused, "these exceptions are no longer needed")
	}
	if len(problems) > 0 {
		t.Errorf("these stored fields are never set; make Build store them, or add an exception with its reason:\n%s", strings.Join(problems, "\n"))
	}
}

const (
	largestBuffer = 256 << 10 // of a stream; the pieces of a restore have half of that
	restoreBlock  = 1 << 20
	viewSlice     = 512 // records
)

// size is what a section must exceed.
type size struct{ bytes, records int }

// otherSizes has the sections, by tag, for which the usual size is wrong.
var otherSizes = map[byte]size{
	1:   {},                                      // the limits are one record
	10:  {bytes: restoreBlock + largestBuffer/2}, // a backup that is arriving has blocks and no records
	11:  {},                                      // there are at most 64 Raft members and 4096 IDs of former ones, which is about 60 KiB
	13:  {},                                      // the clock is one record
	168: {},                                      // whether the memory limit is derived
	169: {},                                      // the origin of the history is one number
	195: {},                                      // the rounds of erasure are one record
	150: {},                                      // the floor is one number

	// A turn takes two or three bytes, so the largest buffer would need 100,000 more tasks. The section is
	// never read through that buffer, only through the one of 64 KiB.
	16: {64 << 10, viewSlice},
}

// section is the place of one section in a snapshot.
type section struct {
	tag      byte
	from, to int
}

func (s section) least() size {
	if other, ok := otherSizes[s.tag]; ok {
		return other
	}
	return size{largestBuffer, viewSlice}
}

// records returns how often the most frequent field of the section was written.
func (s section) records(fields []*field) (most int) {
	for _, f := range fields {
		for _, p := range f.places {
			if p.offset >= s.from && p.offset < s.to {
				most = max(most, p.written)
			}
		}
	}
	return most
}

func sectionsOf(state []byte) (all []section) {
	const lengthBytes = 8
	at, headerFields := 1, 8
	if state[0] >= version.SmallNumbers {
		headerFields++
	}
	for range headerFields {
		_, n := binary.Uvarint(state[at:])
		at += n
	}
	for tag := byte(1); at < len(state); tag++ { // the sections of version 1 are in the order of their tags
		if state[0] >= version.TaggedSnapshots {
			tag, at = state[at], at+1
		}
		from := at + lengthBytes
		at = from + int(binary.BigEndian.Uint64(state[at:]))
		all = append(all, section{tag, from, at})
	}
	return all
}

// requireReadWhole reads a state as a stream, and writes it again through a view, as a node does.
func requireReadWhole(t *testing.T, state []byte) {
	m, err := machine.Load(bytes.NewReader(state), int64(len(state)))
	require.NoError(t, err)
	var again bytes.Buffer
	require.NoError(t, m.Freeze().Encode(noLock{}, func(int64) error { return nil }, func(b []byte) error {
		again.Write(b)
		return nil
	}))
	require.True(t, bytes.Equal(state, again.Bytes()), "%d bytes were read, and they encode as %d other bytes", len(state), again.Len())
}

type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}
