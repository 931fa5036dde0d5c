package engine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cometbft/cometbft/consensus"
	"github.com/cometbft/cometbft/libs/autofile"

	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/internal/vfs"
)

const walDir = datadir.WALDir

func walPath(dir *datadir.Dir) string { return filepath.Join(dir.Path(walDir), "wal") }

// prepareWAL makes sure that CometBFT's write-ahead log marks the end of the
// last block. Without the mark, CometBFT would ignore the log after a crash.
// A log that does not continue the blocks is replaced: the signing record has
// all that the replica must remember.
func prepareWAL(dir *datadir.Dir, height int64, log *slog.Logger) error {
	signed := dir.Record()
	if signed.Height > height && signed.Lock.State == datadir.LockUnknown {
		log.Warn("the write-ahead log of an older build is incomplete; "+
			"the replica casts no prevote at this height until the others agree in a round",
			"height", signed.Height)
	}
	if signed.Height <= height+1 {
		if found, err := findMark(dir, height, log); err != nil || found {
			return err
		}
	}
	if signed.Height > height {
		log.Warn("the replica crashed, or files of the data directory were lost; the replica resumes from its signing record", "height", signed.Height)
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

// findMark looks for the end of a height, and cuts the log at a torn or damaged record.
// The files that it reads are durable afterwards.
func findMark(dir *datadir.Dir, height int64, log *slog.Logger) (found bool, err error) {
	full, err := fullWALFiles(dir)
	if err != nil { // not found would discard the log
		return false, err
	}
	for _, path := range slices.Backward(append(full, walPath(dir))) {
		file, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, err
		}

		intact := scanWAL(file, func(m consensus.WALMessage) { found = found || endsHeight(m, height) })
		if intact < len(file) {
			log.Warn("cutting the write-ahead log at a damaged record; unless the replica crashed, check the disk",
				"file", path, "lost_bytes", len(file)-intact)
			if err := os.Truncate(path, int64(intact)); err != nil {
				return false, err
			}
		}
		if err := repairWAL(path, file[:intact]); err != nil {
			return false, err
		}

		if found {
			return true, nil
		}
	}
	return false, nil
}

// repairWAL makes a file safe to append to, even if its last sync has failed.
func repairWAL(path string, contents []byte) error {
	f, err := vfs.OS().Open(path)
	if err != nil {
		return err
	}

	_, err = vfs.Repair(f, contents)
	return errors.Join(err, f.Close())
}

// scanWAL visits the records before the first damaged one, and returns their size.
func scanWAL(file []byte, visit func(consensus.WALMessage)) (intact int) {
	rest := bytes.NewReader(file)
	for decoder := consensus.NewWALDecoder(rest); rest.Len() > 0; intact = len(file) - rest.Len() {
		record, err := decoder.Decode()
		if err != nil {
			break
		}
		visit(record.Msg)
	}
	return intact
}

func endsHeight(m consensus.WALMessage, height int64) bool {
	end, ok := m.(consensus.EndHeightMessage)
	return ok && end.Height == height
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

// fileWAL is a deferredWAL, or the log that CometBFT has put in its place after a repair.
type fileWAL interface {
	consensus.WAL
	Group() *autofile.Group
}

// adoptWAL returns the open file of CometBFT's log, which only unexported fields
// lead to. CometBFT never closes it, which leaks two goroutines. The file also
// subscribes to SIGHUP, which is the host's business; this unsubscribes it.
func adoptWAL(state *consensus.State) io.Closer {
	head := unexported[consensus.WAL](state, "wal").(fileWAL).Group().Head
	signal.Stop(unexported[chan os.Signal](head, "hupc"))
	return head
}

// abandon does what the consensus goroutine does when it ends, for one that never
// began. Stopping the reactor waits for that. It returns the log's file, if it is open.
func abandon(state *consensus.State) io.Closer {
	close(unexported[chan struct{}](state, "done"))
	wal, opened := unexported[consensus.WAL](state, "wal").(fileWAL)
	if !opened {
		return nil
	}
	_ = wal.Stop() // it may have stopped already
	return adoptWAL(state)
}

func unexported[T, S any](owner *S, name string) T {
	return exposed(reflect.ValueOf(owner).Elem().FieldByName(name)).Interface().(T)
}

func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
