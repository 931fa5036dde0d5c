package matrix

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

func init() {
	row(feature{
		name:     "backups",
		packages: []string{"node/backup"},
		workload: useBackups,
		backups:  true,
		promises: promises{
			"saved": "A write is soon in a backup that can be restored.",
		},
	})
}

func (c *cell) backupConfig() node.BackupConfig {
	return node.BackupConfig{Store: backup.Dir(c.backupDir), Interval: 10 * time.Second}
}

func useBackups(name string) program {
	revisions := map[string]uint64{} // by backup, because a large one takes long to inspect
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			rev, err := p.KV("").Put(ctx, name, []byte(c.id))
			if err != nil {
				return err
			}
			c.eventually("saved", func(ctx context.Context, n *node.Node) error {
				report, err := n.Admin().Report(ctx)
				if report.Backups == nil {
					return errors.Join(errors.New("the node uses no store"), err)
				}
				newest := report.Backups.Newest
				if revisions[newest] == 0 {
					file, err := os.Open(filepath.Join(p.backupDir, newest))
					if err != nil {
						return err
					}
					info, err := node.InspectBackup(file)
					if err := errors.Join(err, file.Close()); err != nil {
						return err
					}
					revisions[newest] = info.Revision
				}
				return want(revisions[newest] >= uint64(rev), "%+v lacks revision %d", report.Backups, rev)
			})
			return nil
		}, nil
	}
}
