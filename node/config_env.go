package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// ConfigFromEnv returns the configuration that "clatter agent" would take from the environment:
// CLATTER_JOIN, CLATTER_EXPECT, CLATTER_SECRET_FILE and the others of docs/configuration.md. As there,
// Listen is "127.0.0.1:7946" by default. Logger is set only by CLATTER_LOG_LEVEL or CLATTER_LOG_FORMAT.
//
// The error has a *[ConfigError] for each variable that cannot be read; [Start] checks the result as
// a whole. A CLATTER_ variable that has no effect is logged, with the name that was probably meant.
// An empty CLATTER_CLUSTER selects the default name, and is logged too. A node reloads the files of
// CLATTER_TLS_CA, CLATTER_TLS_CERT and CLATTER_TLS_KEY when they change.
func ConfigFromEnv() (Config, error) {
	cfg := Config{Listen: "127.0.0.1:7946", Secret: os.Getenv(setting.Prefix + "SECRET")} // every byte of it counts
	var files certfile.Paths
	var level slog.Level
	var json bool
	variables := map[string]func(string) error{
		"NAME":           textInto(&cfg.Name),
		"CLUSTER":        textInto(&cfg.Cluster),
		"DIR":            textInto(&cfg.Dir),
		"LISTEN":         textInto(&cfg.Listen),
		"TCP":            func(text string) error { return cfg.TCP.UnmarshalText([]byte(text)) },
		"ADVERTISE":      textInto(&cfg.Advertise),
		"JOIN":           func(seeds string) error { cfg.Join = []string{seeds}; return nil },
		"EXPECT":         parseInto(&cfg.Expect, setting.Int),
		"JOIN_COMPLETE":  parseInto(&cfg.JoinComplete, setting.Bool),
		"FOUND_ALONE":    parseInto(&cfg.FoundAlone, setting.Bool),
		"VOTERS":         parseInto(&cfg.Voters, setting.Int),
		"STANDBYS":       parseInto(&cfg.Standbys, setting.Int),
		"NON_VOTER":      parseInto(&cfg.NonVoter, setting.Bool),
		"REPLACE_AFTER":  parseInto(&cfg.ReplaceAfter, setting.PositiveDuration),
		"FINALIZE_AFTER": parseInto(&cfg.FinalizeAfter, setting.FinalizeAfter),
		"LEAVE_TIMEOUT":  parseInto(&cfg.LeaveTimeout, setting.PositiveDuration),
		"ZONE":           textInto(&cfg.Zone),
		"LABEL":          parseInto(&cfg.Labels, setting.Labels),
		"PACE":           parseInto(&cfg.Pace, func(text string) (Pace, error) { return setting.OneOf(text, LAN, Fast, WAN) }),
		"SECRET_FILE":    textInto(&cfg.SecretFile),
		"POLICY_FILE":    func(path string) error { cfg.Authorize = PolicyFile(path); return nil },
		"TLS_CA":         textInto(&files.CA),
		"TLS_CERT":       textInto(&files.Cert),
		"TLS_KEY":        textInto(&files.Key),
		"LOG_LEVEL":      parseInto(&level, setting.LogLevel),
		"LOG_FORMAT":     parseInto(&json, setting.LogIsJSON),

		"BACKUP_DIR":                func(dir string) error { cfg.Backups.Store = backup.Dir(dir); return nil },
		"BACKUP_INTERVAL":           parseInto(&cfg.Backups.Interval, setting.PositiveDuration),
		"BACKUP_KEEP_LAST":          parseInto(&cfg.Backups.Keep.Last, setting.Int),
		"BACKUP_KEEP_HOURLY":        parseInto(&cfg.Backups.Keep.Hourly, setting.Int),
		"BACKUP_KEEP_DAILY":         parseInto(&cfg.Backups.Keep.Daily, setting.Int),
		"BACKUP_KEY":                textInto(&cfg.Backups.Key),
		"BACKUP_KEY_FILE":           textInto(&cfg.Backups.KeyFile),
		"BACKUP_ALLOW_OLDER":        parseInto(&cfg.Backups.AllowOlder, setting.Bool),
		"BACKUP_ALLOW_OTHER_SECRET": parseInto(&cfg.Backups.AllowOtherSecret, setting.Bool),
		"BACKUP_STRICT":             parseInto(&cfg.Backups.Strict, setting.Bool),
		"TOKENS_FROM_CLOCK":         parseInto(&cfg.TokensFromClock, setting.Bool),
	}

	var errs []error
	bad := func(name, reason string) {
		errs = append(errs, &ConfigError{Field: setting.Prefix + name, Reason: reason})
	}
	names, given := slices.Sorted(maps.Keys(variables)), map[string]bool{}
	for _, name := range names {
		value, set := os.LookupEnv(setting.Prefix + name)
		value = address.Trim(value) // env files keep quotes and carriage returns
		// These may not have been filled in. Taken for unset, they would start a cluster that
		// forgets everything or allows everything, or a second one.
		given[name] = value != "" || set && (name == "DIR" || name == "BACKUP_DIR" || name == "JOIN" || name == "POLICY_FILE")
		if !given[name] {
			continue
		}
		if err := variables[name](value); err != nil {
			bad(name, fmt.Sprintf("%s: %v", display.Quote(value), err))
		}
	}
	if given["DIR"] && cfg.Dir == "" {
		bad("DIR", "it is empty: give a directory, or unset it to keep everything in memory")
	}
	if name := setting.FirstSet("BACKUP_KEY", "BACKUP_KEY_FILE"); name != "" && cfg.Backups.Key+cfg.Backups.KeyFile == "" {
		bad(name, "it is empty: fill it in, or unset it for backups without encryption")
	}
	if given["STANDBYS"] && cfg.Standbys == 0 {
		cfg.Standbys = -1 // none
	}
	if given["LOG_LEVEL"] || given["LOG_FORMAT"] {
		cfg.Logger = setting.Logger(os.Stderr, level, json)
	}
	if setting.FirstSet("CLUSTER") != "" && !given["CLUSTER"] {
		cmp.Or(cfg.Logger, slog.Default()).Warn("CLATTER_CLUSTER " + setting.EmptyCluster)
	}
	var err error
	if cfg.TLS, err = files.Load(certfile.Paths{CA: "CLATTER_TLS_CA", Cert: "CLATTER_TLS_CERT", Key: "CLATTER_TLS_KEY"}); err != nil {
		errs = append(errs, &ConfigError{Field: "TLS", Reason: err.Error()})
	}

	names = append(names, "SECRET", "OUTPUT", "TIMEOUT") // the last two are for the command line in the same container
	if given["JOIN"] || given["EXPECT"] {
		names = append(names, "ADDR") // so is this one, but by itself it was probably meant as the seed
	}
	for variable, similar := range setting.Unknown(names) {
		log := cmp.Or(cfg.Logger, slog.Default())
		if similar != "" {
			log = log.With("did_you_mean", similar)
		}
		log.Warn("an environment variable is ignored", "variable", display.Name(variable))
	}
	return cfg, errors.Join(errs...)
}

func textInto(field *string) func(string) error {
	return func(text string) error { *field = text; return nil }
}

func parseInto[T any](field *T, parse func(string) (T, error)) func(string) error {
	return func(text string) (err error) {
		*field, err = parse(text)
		return err
	}
}
