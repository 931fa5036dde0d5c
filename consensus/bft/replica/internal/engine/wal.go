package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cometbft/cometbft/consensus"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/internal/vfs"
)

const walDir = datadir.WALDir

func walPath(dir *datadir.Dir) string { return filepath.Join(dir.Path(walDir), "wal") }

// prepareWAL makes sure that CometBFT's write-ahead log marks the end of the
// last block. Without the mark, CometBFT would ignore the log after a crash and
// forget the block that it is locked on.
//
// If the replica has already voted on a later block and the log of that is
// gone, it has forgotten the lock, so it casts no more votes at that height.
func prepareWAL(dir *datadir.Dir, height int64, log *slog.Logger) error {
	signed := dir.Record()
	if signed.Height <= height+1 {
		if found, err := findMark(dir, height); err != nil || found {
			return err
		}
	}
	if signed.Height > height {
		log.Warn("files of the data directory were lost; the replica abstains from one block", "height", signed.Height)
		if err := dir.SetRecord(datadir.Record{Height: signed.Height, Round: math.MaxInt32, Step: math.MaxUint8}); err != nil {
			return err
		}
	}
	if err := dir.Discard(walDir); err != nil {
		return err
	}
	var mark bytes.Buffer
	if err := consensus.NewWALEncoder(&mark).Encode(&consensus.TimedWALMessage{Time: time.Now(), Msg: consensus.EndHeightMessage{Height: height}}); err != nil {
		return err
	}
	if err := vfs.OS().MkdirAll(dir.Path(walDir)); err != nil {
		return err
	}
	return vfs.WriteFile(vfs.OS(), walPath(dir), mark.Bytes())
}

// findMark looks for the end of a height, and cuts off a record that a crash tore.
func findMark(dir *datadir.Dir, height int64) (found bool, err error) {
	full, err := fullWALFiles(dir)
	if err != nil { // not found would discard the log
		return false, err
	}
	for _, path := range slices.Backward(append(full, walPath(dir))) {
		file, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		rest := bytes.NewReader(file)
		for decoder := consensus.NewWALDecoder(rest); rest.Len() > 0; {
			intact := len(file) - rest.Len()
			record, err := decoder.Decode()
			if err != nil {
				if err := os.Truncate(path, int64(intact)); err != nil {
					return false, err
				}
				break
			}
			if end, ok := record.Msg.(consensus.EndHeightMessage); ok && end.Height == height {
				found = true
			}
		}
		if found {
			return true, nil
		}
	}
	return false, nil
}

// fullWALFiles returns the files that the log has finished, oldest first.
func fullWALFiles(dir *datadir.Dir) ([]string, error) {
	entries, err := os.ReadDir(dir.Path(walDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		if n, err := strconv.Atoi(strings.TrimPrefix(e.Name(), "wal.")); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	var paths []string
	for _, n := range numbers {
		paths = append(paths, fmt.Sprintf("%s.%03d", walPath(dir), n))
	}
	return paths, nil
}

// pruneWAL keeps two full files. CometBFT would keep 1 GiB, and reads only the current height.
func pruneWAL(dir *datadir.Dir) error {
	paths, err := fullWALFiles(dir)
	for _, path := range paths[:max(0, len(paths)-2)] {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// adoptWAL returns the open file of CometBFT's log, which only unexported fields
// lead to. CometBFT never closes it, which leaks two goroutines. The file also
// subscribes to SIGHUP, which is the host's business; this unsubscribes it.
func adoptWAL(state *consensus.State) io.Closer {
	head := unexported[consensus.WAL](state, "wal").(*consensus.BaseWAL).Group().Head
	signal.Stop(unexported[chan os.Signal](head, "hupc"))
	return head
}

func unexported[T, S any](owner *S, name string) T {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface().(T)
}
