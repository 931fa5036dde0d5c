package main

import (
	"errors"
	"os"

	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// addBackupFlags adds the agent's flags for automatic backups.
func addBackupFlags(flags *pflag.FlagSet, f *agentFlags) {
	b := &f.config.Backups
	flags.StringVar(&f.backupDir, "backup-dir", "", "shared `directory` for automatic backups, from which a new cluster restores itself")
	flags.DurationVar(&b.Interval, "backup-interval", 0, "time between automatic backups (default 1m)")
	flags.IntVar(&b.Keep.Last, "backup-keep-last", 0, "keep this many of the newest backups (10 if no --backup-keep flag is given)")
	flags.IntVar(&b.Keep.Hourly, "backup-keep-hourly", 0, "keep one backup for each of this many hours (24 if none is given)")
	flags.IntVar(&b.Keep.Daily, "backup-keep-daily", 0, "keep one backup for each of this many days (7 if none is given)")
	flags.BoolVar(&b.AllowOlder, "backup-allow-older", false, "restore an older backup if the newest is damaged or missing")
	flags.BoolVar(&b.AllowOtherSecret, "backup-allow-other-secret", false, "restore the backups of a cluster that had another secret")
	flags.BoolVar(&b.Strict, "backup-strict", false, "serve calls only while the cluster's claim in the backup directory is valid")
	flags.BoolVar(&f.config.TokensFromClock, "tokens-from-clock", false, "start the tokens and IDs of a new cluster from the clock instead of at 1")
	fromEnv(flags, "backup-dir", "backup-interval", "backup-keep-last", "backup-keep-hourly", "backup-keep-daily",
		"backup-allow-older", "backup-allow-other-secret", "backup-strict", "tokens-from-clock")
	addBackupKeyFlag(flags, b)
}

func addBackupKeyFlag(flags *pflag.FlagSet, b *node.BackupConfig) {
	flags.StringVar(&b.KeyFile, "backup-key-file", "", "`file` with the keys of automatic backups; the first encrypts, and all decrypt")
	flags.StringVar(&b.Key, "backup-key", "", "the `key` of automatic backups; other users can see flags, so prefer the variable or a file")
	fromEnv(flags, "backup-key-file", "backup-key")
}

// checkBackupFlags refuses the values that node.Config would take for unset.
func (a *app) checkBackupFlags(b node.BackupConfig) error {
	if a.given("backup-interval") && b.Interval == 0 {
		return errors.New("--backup-interval must be positive")
	}
	if b.Key+b.KeyFile == "" && (a.given("backup-key") || a.given("backup-key-file") || setting.FirstSet("BACKUP_KEY", "BACKUP_KEY_FILE") != "") {
		return errors.New("--backup-key, --backup-key-file or its variable is empty: fill it in, or leave it out for backups without encryption")
	}
	return nil
}

// backupStore returns the store of --backup-dir, or nil. An empty value may not have been filled in,
// so it is passed on for node.Start to refuse.
func (a *app) backupStore(dir string) backup.Store {
	if _, set := os.LookupEnv(envPrefix + "BACKUP_DIR"); set || a.given("backup-dir") {
		return backup.Dir(dir)
	}
	return nil
}
