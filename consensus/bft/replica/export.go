package replica

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/engine"
	"github.com/clatter-go/clatter/internal/display"
)

// ErrExport means that a file is not an export, is damaged, or needs a newer build.
var ErrExport = engine.ErrExport

// Export returns the state of the stopped replica in dir, for [Config.Import]. It is the state after
// the block at height, or after the last one if height is 0. The replica can start again afterwards.
func Export(ctx context.Context, dir string, height uint64) ([]byte, error) {
	file, err := engine.Export(ctx, dir, height)
	if err != nil {
		return nil, display.Error(fmt.Errorf("export %s: %w", dir, err))
	}
	return file, nil
}

// ExportInfo describes an export.
type ExportInfo struct {
	Charter bft.Charter // in force at Height
	Height  uint64
	State   [sha256.Size]byte // a hash that is equal for all correct replicas at Height
	Time    time.Time         // of the export
}

// InspectExport describes what [Export] returned. An export is only one replica's claim: compare
// its State with that of your own replica. The error is [ErrExport].
func InspectExport(file []byte) (ExportInfo, error) {
	info, _, err := engine.DecodeExport(file)
	return ExportInfo(info), err
}
