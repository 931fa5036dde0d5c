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
				file, err := os.Open(filepath.Join(p.backupDir, report.Backups.Newest))
				if err != nil {
					return err
				}
				info, err := node.InspectBackup(file)
				return errors.Join(err, file.Close(), want(info.Revision >= uint64(rev), "%+v lacks revision %d", report.Backups, rev))
			})
			return nil
		}, nil
	}
}
