package oncetable

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJournalFindsTheNewestRecordAmongIDsThatBeginAlike(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	anyID := func() nameID { return nameID{0: byte(random.IntN(4)), 15: byte(random.IntN(40))} }
	subjects := []*subject{nil, {name: "a"}, {name: "b"}}

	j := journal{head: position{chunk: math.MaxUint32 - 2}}
	var want []record
	for step := range uint64(4000) {
		if len(want) > 0 && random.Uint64N(4000) < step {
			require.Equal(t, want[0], j.pop())
			want = want[1:]
		} else {
			r := record{id: anyID(), clock: step, real: 3 * step, subject: subjects[random.IntN(3)], result: make([]byte, 1+random.IntN(900))}
			j.push(&r)
			want = append(want, r)
		}

		id := anyID()
		var newest record
		for _, r := range want {
			if r.id == id {
				newest = r
			}
		}
		got, _ := j.find(id)
		require.Equal(t, newest, got)

		if step == 2000 {
			view, then := j.view(), slices.Clone(want)
			defer func() { require.Equal(t, then, slices.Collect(view)) }()
		}
	}
}
