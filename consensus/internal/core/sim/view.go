package sim

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/clatter-go/clatter/internal/codec"
)

// openView is a view of a node's machine that stays open from one snapshot to the next.
type openView struct {
	view  *codec.View
	index uint64
	want  []byte
}

// verify fails if the view has changed with the entries that were applied since. f may be nil.
func (f *openView) verify() error {
	if f == nil {
		return nil
	}
	var got []byte
	err := f.view.Encode(new(sync.Mutex), func(int64) error { return nil }, func(b []byte) error { got = append(got, b...); return nil })
	if err == nil && !bytes.Equal(got, f.want) {
		err = fmt.Errorf("missed write barrier: the view of entry %d differs from its snapshot", f.index)
	}
	return err
}
