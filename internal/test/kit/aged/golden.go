package aged

import (
	"compress/gzip"
	"embed"
	"fmt"
	"io"
)

//go:embed testdata/*.gz
var recorded embed.FS

// Recorded returns the encoded state as the release of a cluster version wrote it. The error is
// [io/fs.ErrNotExist] if there is no recording.
func Recorded(clusterVersion int) ([]byte, error) {
	f, err := recorded.Open(fmt.Sprintf("testdata/v%d.gz", clusterVersion))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it is in memory
	r, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
