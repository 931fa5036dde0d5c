package engine

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
)

// An export is a first line, the Unix time in eight bytes, a checkpoint's state, and the SHA-256 of all that.
const (
	// ExportMagic begins an export of any format.
	ExportMagic = "clatter bft export "
	exportLine  = ExportMagic + "1\n"

	// firstHour is 2026-01-01, from which incarnations are counted in hours, as for Raft's backups.
	firstHour = 1_767_225_600
)

// ErrExport is documented in package replica.
var ErrExport = errors.New("unusable export")

// ExportInfo is documented in package replica.
type ExportInfo struct {
	Charter bft.Charter
	Height  uint64
	State   [sha256.Size]byte
	Time    time.Time
}

func encodeExport(state []byte, now time.Time) []byte {
	file := append(append([]byte(exportLine), numbers(now.Unix())...), state...)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

// DecodeExport checks an export and returns its state.
func DecodeExport(file []byte) (ExportInfo, *app.App, error) {
	start, end := len(exportLine)+8, len(file)-sha256.Size
	switch {
	case !bytes.HasPrefix(file, []byte(ExportMagic)):
		return ExportInfo{}, nil, fmt.Errorf("%w: the file is not one; 'clatter-bft export' writes it", ErrExport)
	case end < start || sha256.Sum256(file[:end]) != [sha256.Size]byte(file[end:]):
		return ExportInfo{}, nil, fmt.Errorf("%w: checksum mismatch (%d bytes); copy it again, as a binary file", ErrExport, len(file))
	case !bytes.HasPrefix(file, []byte(exportLine)):
		return ExportInfo{}, nil, fmt.Errorf("%w: it has a newer format; run a newer build", ErrExport)
	}
	info := ExportInfo{State: sha256.Sum256(file[start:end]), Time: time.Unix(number(file[len(exportLine):], 0), 0).UTC()}
	state, err := app.FromCheckpoint(file[start:end], info.State)
	if err != nil {
		return ExportInfo{}, nil, fmt.Errorf("%w: %w", ErrExport, err)
	}
	info.Charter, _ = state.Charter()
	info.Height = state.Height()
	return info, state, nil
}

// importedState returns the initial state that cfg.Import gives, or nil without one.
func importedState(cfg *Config) ([]byte, error) {
	if cfg.Import == nil {
		return nil, nil
	}
	if !cfg.New {
		return nil, errors.New("--import (Config.Import) is only for the first start, together with --new")
	}
	info, old, err := DecodeExport(cfg.Import)
	if err != nil {
		return nil, err
	}
	// The parties compare only the state. A false time could use up the incarnations.
	if info.Time.Unix() > time.Now().Add(24*time.Hour).Unix() {
		return nil, fmt.Errorf("%w: it is dated %v; check the clocks of this machine and of the one that wrote it", ErrExport, info.Time)
	}
	state, err := app.Import(cfg.Charter, old, uint64(max(info.Time.Unix(), firstHour)-firstHour)/3600)
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	return state.Checkpoint(), nil
}

// restoreOrigin stores the imported state of a new replica, and begins with the stored one. Its
// hash stands in for the first charter's, so replicas with different imports ignore each other.
func (e *Engine) restoreOrigin(imported []byte) error {
	e.cfg.Import = nil
	if e.cfg.New {
		if err := e.dir.SetOrigin(imported); err != nil {
			return err
		}
	}
	origin, err := e.dir.Origin()
	if err != nil || origin == nil {
		return err
	}
	e.firstCharter = sha256.Sum256(origin)
	if err := e.server.Restore(origin, e.firstCharter); err != nil {
		return err
	}
	if e.server.Charter().Hash() != e.dir.First.Hash() {
		return fmt.Errorf("%w: its data were imported under another charter; start again with --new and --import", datadir.ErrWrongDir)
	}
	return nil
}
