package wal

import (
	"io"

	"go.etcd.io/raft/v3"
)

// ReplaceSnapshot gives the newest snapshot, which must be that of entry index, another body. It is
// raft.ErrSnapOutOfDate for any other index. Readers that are open keep the old body, and other errors are
// as for [Log.SaveSnapshot].
//
// It is for a log in memory, whose owner keeps a body only while it is needed.
func (l *Log) ReplaceSnapshot(index uint64, write func(io.Writer) error) error {
	l.upkeep.Lock()
	defer l.upkeep.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.Lock()
	mark := l.mark
	l.mu.Unlock()
	if index != mark.index {
		return raft.ErrSnapOutOfDate
	}
	return l.writeSnapshot(&mark, write)
}
