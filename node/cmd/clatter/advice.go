package main

import (
	"errors"
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/configtable"
)

var configField = regexp.MustCompile(`(^| )(Backups\.\w+|Name|Cluster|Dir|InMemory|Listen|Advertise|JoinComplete|Join|Expect|FoundAlone|Voters|Standbys|ReplaceAfter|FinalizeAfter|Zone|Labels|SecretFile|Secret|TLS|Pace|SessionTTL|LeaveTimeout)\b`)

// configError rewrites the faults of a node.Config in terms of flags, and returns other errors as they
// are. joinFlag is the flag for Config.Join.
func configError(err error, joinFlag string) error {
	if _, ok := errors.AsType[*node.ConfigError](err); !ok {
		return err
	}
	flags := map[string]string{"Join": joinFlag, "Backups.Keep": "--backup-keep-*"}
	var faults []string
	for line := range strings.Lines(err.Error()) {
		_, fault, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "config: ")
		if strings.HasPrefix(fault, "Secret: it may be empty") {
			fault = "no secret: an address is not loopback, so set CLATTER_SECRET or --secret-file"
		}
		if cause, ok := strings.CutPrefix(fault, "Authorize: policy file: "); ok { // it may quote the file
			faults = append(faults, "--policy-file: "+cause)
			continue
		}
		faults = append(faults, configField.ReplaceAllStringFunc(fault, func(match string) string {
			field := strings.TrimSpace(match)
			flag, special := flags[field]
			if !special {
				flag = "--" + configtable.FlagOf(field)
			}
			return strings.Replace(match, field, flag, 1)
		}))
	}
	return withExit(exitUsage, errors.New(strings.Join(faults, "; ")))
}
