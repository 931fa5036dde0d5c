// Command plantsnapshot replaces the log of a stopped single node by one that starts with a given
// snapshot. Tests of whole nodes use it, because a restore would drop the sessions and all that
// depends on them.
//
//	plantsnapshot DIRECTORY NAME TIME < STATE
//
// DIRECTORY is the folder "consensus" of the node called NAME. TIME is the test's clock, in Unix nanoseconds.
package main

import (
	"bytes"
	"errors"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wire"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: plantsnapshot DIRECTORY NAME TIME < STATE")
	}
	if err := plant(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}

func plant(dir, name, clock string) error {
	now, err := strconv.ParseInt(clock, 10, 64)
	if err != nil {
		return err
	}

	state, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	m, err := machine.Load(bytes.NewReader(state), int64(len(state)))
	if err != nil {
		return err
	}

	opts, err := logOptions(dir)
	if err != nil {
		return err
	}
	old, err := wal.Open(opts)
	if err != nil {
		return err
	}

	_, conf, err := old.InitialState()
	seat := command.Seat{ID: opts.RaftID, Name: name, Durable: true}
	err = errors.Join(err, old.Close(), os.RemoveAll(opts.Dir),
		m.Regroup(m.Applied()+1, m.Term(), uint8(m.Version()), now, seat, nil))
	if err != nil {
		return err
	}

	planted, err := wal.CreateAt(opts, conf, m.Applied(), m.Term(), m.Encode())
	if err != nil {
		return err
	}
	return planted.Close()
}

func logOptions(dir string) (wal.Options, error) {
	var identity struct {
		RaftID uint64         `msgpack:"i"`
		State  founding.State `msgpack:"f"`
	}
	file, err := os.ReadFile(filepath.Join(dir, "identity"))
	if err != nil {
		return wal.Options{}, err
	}
	const checksumBytes = 4
	if err := wire.Unmarshal(file[min(checksumBytes, len(file)):], &identity); err != nil {
		return wal.Options{}, err
	}
	return wal.Options{
		FS: vfs.OS(), Dir: filepath.Join(dir, "raft"), Cluster: identity.State.Decided.Hash(), RaftID: identity.RaftID,
		Logger: slog.New(slog.DiscardHandler),
	}, nil
}
