package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/operator"
)

func init() { register(backupCommand, recoverCommand) }

// transferWait is the default limit for saving or restoring, which takes as long as the state is large.
const transferWait = time.Hour

const saveHelp = `FILE appears only when it is complete and on disk, with mode 0600. An existing file is
kept unless --force is given. A name that ends in .gz is compressed, and "-" is
standard output.`

func backupCommand(a *app) *cobra.Command {
	var force, stale bool
	save := &cobra.Command{
		Use:   "save FILE",
		Short: "Write a backup of the running cluster",
		Long:  "Write a backup of the running cluster. It holds all values unencrypted.\n\n" + saveHelp,
		Args:  argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.saveBackup(cmd.Context(), args[0], force, stale)
		},
	}
	save.Flags().BoolVar(&force, "force", false, "replace FILE once the new backup is complete")
	save.Flags().BoolVar(&stale, "stale", false, "need no quorum: copy the most current node that answers, which may lack the last writes")
	cmd := &cobra.Command{Use: "backup", Short: "Save, inspect and restore backups", GroupID: groupOperate}
	var keys node.BackupConfig
	cmd.AddCommand(&cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify a backup and show what it holds",
		Long:  `Verify a backup and show what it holds. It needs no cluster. "-" is standard input.`,
		Args:  argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, info, err := a.readBackup(cmd.Context(), args[0], keys)
			if err != nil {
				return err
			}
			return a.print(info, backupTables(&info)...)
		},
	}, &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace the cluster's state with a backup",
		Long: `Replace the cluster's keys, counters and tasks with those of a backup. All sessions
end, and their locks are freed. The file is verified first. "-" is standard input.

A restore that fails changes nothing, unless the exit code is 6.`,
		Args: argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error { return a.restoreBackup(cmd.Context(), args[0], keys) },
	})
	for _, reader := range cmd.Commands() {
		addTextSetting(reader.Flags(), &keys.Key, "backup-key")
		addTextSetting(reader.Flags(), &keys.KeyFile, "backup-key-file")
	}
	cmd.AddCommand(save, allowRestoreCommand(a))
	return cmd
}

// savedBackup is the output of "clatter backup save".
type savedBackup struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
}

func (a *app) saveBackup(ctx context.Context, path string, force, stale bool) error {
	connect, snapshot := a.connectAtAnyVersion, (*node.Admin).Snapshot
	if stale {
		connect, snapshot = a.join, (*node.Admin).SnapshotStale
	}
	size, err := a.writeBackupFile(path, force, func(w *backupWriter) error {
		n, err := connect(ctx)
		if err != nil {
			return err
		}
		ctx, cancel := a.boundedBy(ctx, transferWait)
		defer cancel()
		w.progress.begin("Fetching the state")
		return snapshot(n.Admin(), ctx, w)
	})
	if err != nil || path == "-" {
		return err
	}
	return a.printLine(savedBackup{path, size}, "saved %s (%s)", path, byteSize(size))
}

// readBackup loads, decrypts and verifies a backup. It is kept in memory, since a pipe cannot be read twice and
// a file could change between its verification and its use.
func (a *app) readBackup(ctx context.Context, path string, keys node.BackupConfig) (file []byte, info node.BackupInfo, err error) {
	if path == "-" && isTerminal(a.stdin) {
		return nil, info, usageErrorf("standard input is a terminal: give the path of a backup")
	}

	bar := a.newProgress()
	defer bar.end()

	type loaded struct {
		file bytes.Buffer
		info node.BackupInfo
		err  error
	}
	done := make(chan *loaded, 1)
	go func() { // a read of a pipe cannot be cancelled; it ends with the process
		l := &loaded{}
		defer func() { done <- l }()

		in, size := a.stdin, int64(0)
		if path != "-" {
			f, err := os.Open(path)
			l.err = err
			if err != nil {
				return
			}
			defer func() { _ = f.Close() }()
			if stat, err := f.Stat(); err == nil && stat.Mode().IsRegular() {
				size = stat.Size()
			}
			in = f
		}

		bar.begin("Verifying")
		in, l.err = keys.Decrypt(io.TeeReader(in, bar.counter(size)))
		if l.err == nil {
			l.info, l.err = node.InspectBackup(io.TeeReader(in, &l.file))
		}
	}()

	select {
	case <-ctx.Done():
		return nil, info, context.Cause(ctx)
	case l := <-done:
		if key, ok := errors.AsType[*node.ConfigError](l.err); ok {
			return nil, info, usageErrorf("--backup-key-file: %s", key.Reason)
		}
		if invalid, ok := errors.AsType[*node.BackupError](l.err); ok {
			return nil, info, usageErrorf("%s is not a usable backup: %s", path, invalid.Reason)
		}
		if errors.Is(l.err, fs.ErrNotExist) {
			return nil, info, withExit(exitNotFound, l.err)
		}
		return l.file.Bytes(), l.info, l.err
	}
}

func backupTables(info *node.BackupInfo) []*table {
	t := newTable()
	t.add("Cluster", info.Cluster)
	t.add("Taken", fmt.Sprintf("%s (%s ago)", info.Time.Local().Format(time.RFC3339), elapsedSince(info.Time)))
	t.add("Cluster version", info.Version)
	t.add("Log index", info.Index)
	t.add("Revision", info.Revision)
	t.add("Size", byteSize(info.Bytes))
	t.add("Memory limit needed", byteSize(info.MemoryBytes))
	t.add("Checksum", cell{"valid", green})
	t.add("Keys", info.Keys)
	t.add("Counters", info.Counters)
	t.add("Queues", info.Queues.Total)
	if info.Queues.Total == 0 {
		return []*table{t}
	}
	queues := newTable("QUEUE", "UNFINISHED", "DEAD", "DONE")
	for _, q := range info.Queues.First {
		queues.add(q.Name, q.Ready+q.Scheduled+q.Waiting+q.Running+q.Retry, q.Dead, q.Done)
	}
	return []*table{t, queues}
}

func (a *app) restoreBackup(ctx context.Context, path string, keys node.BackupConfig) error {
	file, info, err := a.readBackup(ctx, path, keys)
	if err != nil {
		return err
	}

	n, err := a.connect(ctx)
	if err != nil {
		return err
	}

	what := fmt.Sprintf("the backup of %s taken at %s (%s, %s)",
		display.Quote(info.Cluster), info.Time.Local().Format(time.RFC3339), counted(info.Keys, "key"), counted(info.Queues.Total, "queue"))
	raft, err := a.doctor(n).RaftStatus(ctx)
	if err != nil {
		return err
	}
	target := fmt.Sprintf("%s at %s (leader %s)", display.Quote(a.conn.cluster), strings.Join(a.seeds(), ", "), cmp.Or(raft.Leader, "unknown"))
	if err := a.confirm(ctx, "Replace all data of the cluster %s with %s", target, what); err != nil {
		return err
	}

	// The time limit begins only now, so that the wait for the user's answer does not count.
	ctx, cancel := a.boundedBy(ctx, transferWait)
	defer cancel()
	bar := a.newProgress()
	bar.begin("Restoring")
	err = n.Admin().Restore(operator.WithProgress(ctx, bar.set), bytes.NewReader(file))
	bar.end()

	if errors.Is(err, node.ErrOvertaken) {
		return withExit(exitConflict, err)
	}
	if err != nil {
		return err
	}
	return a.printLine(info, "restored %s", what)
}

// recoveredBackup is the output of "clatter recover".
type recoveredBackup struct {
	savedBackup
	Cluster string `json:"cluster"`
	Term    uint64 `json:"term"`
	Index   uint64 `json:"index"`

	LeftOut *node.LeftOut `json:"left_out,omitempty"`
}

// noteLeftOut says what a recovered backup lacks.
func (a *app) noteLeftOut(rest *node.LeftOut) {
	var counts []string
	for _, operation := range slices.Sorted(maps.Keys(rest.Commands)) {
		counts = append(counts, fmt.Sprintf("%d %s", rest.Commands[operation], operation))
	}
	a.note("%s", rest.Cause)
	a.note("The backup has everything before that entry. It leaves out entries %d to %d (commands: %s).",
		rest.First, rest.Last, cmp.Or(strings.Join(counts, ", "), "none"))
	a.note("Keep the directory, and report the bug with this stack:")
	for line := range strings.SplitSeq(rest.Stack, "\n") {
		a.note("  %s", line)
	}
}

func recoverCommand(a *app) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover DIR FILE",
		Short: "Write a backup from the data directory of a stopped node",
		Long: `Write a backup from the data directory of a stopped node. Use it when a majority of the
voters has lost its disks for good, or when a bug in clatter stops every replica at one
log entry. The backup then has everything before that entry, and the command says what
it left out. It needs no cluster.

  1. Stop every remaining node, and keep the directories.
  2. Run this command for the directory of each voter and standby.
  3. Choose the backup with the highest term and, among those, the highest index.
  4. Start a new cluster with empty directories, and run "clatter backup restore".

` + saveHelp,
		GroupID: groupOperate,
		Args:    argCount(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, path := args[0], args[1]
			var from node.Recovered
			size, err := a.writeBackupFile(path, force, func(w *backupWriter) (err error) {
				w.progress.begin("Reading the log")
				if from, err = node.Recover(cmd.Context(), dir, w); errors.Is(err, fs.ErrNotExist) {
					return withExit(exitNotFound, err)
				}
				return err
			})
			if err != nil {
				return err
			}
			if from.LeftOut != nil {
				a.noteLeftOut(from.LeftOut)
			}
			if path == "-" {
				a.note("recovered: term %d, index %d", from.Term, from.Index)
				return nil
			}
			return a.printLine(recoveredBackup{savedBackup{path, size}, from.Cluster, from.Term, from.Index, from.LeftOut},
				"saved %s (%s): term %d, index %d", path, byteSize(size), from.Term, from.Index)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE once the new backup is complete")
	return cmd
}
