package table

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
)

func TestABarrierSavesARecordOnceAndDropsTheImageOfAnEndedView(t *testing.T) {
	var b Barrier
	record, view := new(uint64(1)), &codec.View{}
	im := b.Freeze(&codec.Coder{View: view}, func(k *codec.Coder, id codec.RecordID) (any, bool) {
		k.Uint64(id.Addr.(*uint64))
		return nil, true
	})
	for range 2 {
		b.BeforeWrite(record)
		*record++
	}
	var k codec.Coder
	im.Write(&k, codec.RecordID{Addr: record})
	require.Equal(t, []byte{1}, k.Written())

	view.Release(new(sync.Mutex))
	b.BeforeWrite(record)
	require.Empty(t, b.images)
}
