package node

import (
	"fmt"
	"io"
	"time"

	"github.com/clatter-go/clatter/internal/command/ask"
)

// BackupInfo describes a backup; see [InspectBackup].
type BackupInfo struct {
	Cluster  string    `json:"cluster"`         // the name of the cluster that it was taken of
	Time     time.Time `json:"time"`            // when it was taken
	Version  int       `json:"cluster_version"` // the lowest cluster version that can restore it
	Index    uint64    `json:"index"`           // of the last log entry in it
	Revision uint64    `json:"revision,string"`
	Bytes    int64     `json:"bytes"` // of the state, uncompressed

	// MemoryBytes is the lowest limit memory_bytes under which it can be restored, counting its sessions too.
	MemoryBytes int64 `json:"memory_bytes"`

	Keys     int                  `json:"keys"` // including ephemeral ones, which a restore leaves out
	Counters int                  `json:"counters"`
	Queues   Excerpt[QueueReport] `json:"queues"`
}

// InspectBackup verifies a backup without a cluster, and describes it. r is what [Admin.Restore]
// accepts, and is read to its end, which takes the memory of the decoded state.
// The error is a [*BackupError], or one of r.
func InspectBackup(r io.Reader) (BackupInfo, error) {
	head, m, err := loadBackup(r)
	if err != nil {
		return BackupInfo{}, fmt.Errorf("inspect: %w", err)
	}
	q := ask.Summary(0).Named("refused")
	summary, err := q.Answer(m.Query(&q.Raw), nil)
	if err != nil {
		return BackupInfo{}, fmt.Errorf("inspect: %w", &BackupError{err.Error()})
	}
	contents := stateOf(&summary)
	info := BackupInfo{
		Cluster: head.Cluster, Time: head.Time, Version: m.Version(), Index: head.Index, Revision: head.Revision, Bytes: head.Bytes,
		MemoryBytes: int64(m.MemoryToRestore()), Queues: contents.Queues,
	}
	for _, l := range contents.Limits {
		switch l.Name {
		case LimitKeys:
			info.Keys = int(l.Used)
		case LimitCounters:
			info.Counters = int(l.Used)
		}
	}
	return info, nil
}
