package aged_test

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/aged"
	"github.com/clatter-go/clatter/internal/version"
)

var record = flag.String("record", "", "write the aged state of the newest version into this directory")

func TestRecord(t *testing.T) {
	if *record == "" {
		t.Skip("set -record to close a version; see docs/design/releasing.md")
	}
	m, err := aged.Build(version.Newest)
	require.NoError(t, err)
	var file bytes.Buffer
	w, err := gzip.NewWriterLevel(&file, gzip.BestCompression)
	require.NoError(t, err)
	_, err = w.Write(m.Encode())
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile(filepath.Join(*record, fmt.Sprintf("v%d.gz", version.Newest)), file.Bytes(), 0o644))
}
