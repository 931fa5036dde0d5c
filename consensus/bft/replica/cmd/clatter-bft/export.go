package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft/replica"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/engine"
	"github.com/clatter-go/clatter/internal/display"
)

func exportCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "export FILE", Short: "Write the state of a stopped replica, from which a new cluster can begin", Args: operands("FILE")}
	dir := requiredFlag(cmd, "dir", "the data `directory`")
	height := decimalFlag(cmd, "height", 0, "the last block to include, if not the replica's last")
	cmd.RunE = action(func(cmd *cobra.Command, args []string) error {
		if *height < 0 {
			return fmt.Errorf("--height is %d; blocks are numbered from 1", *height)
		}
		file, err := replica.Export(cmd.Context(), *dir, uint64(*height))
		if err != nil {
			return err
		}
		if err := writeNew(args[0], file, 0o600); err != nil {
			return err
		}
		return checkExport(cmd, args[0])
	})
	return cmd
}

// isExport leaves a pipe unread, because it may hold a charter.
func isExport(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	start, _ := io.ReadAll(io.LimitReader(f, int64(len(engine.ExportMagic))))
	return string(start) == engine.ExportMagic
}

func checkExport(cmd *cobra.Command, path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	info, err := replica.InspectExport(file)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	printf(cmd, "export of cluster %s, written %s\nheight: %d\nstate: %x\n",
		display.Name(info.Charter.Name), info.Time.Format(time.RFC3339), info.Height, info.State)
	return nil
}
