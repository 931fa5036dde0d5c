package cron_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/cron"
)

func TestExtraWordsAreBlamedOnTheirCause(t *testing.T) {
	for cause, specs := range map[string][]string{
		"configuration file":   {`schedule: "*/5 * * * *"`, `- cron: '0 9 * * 1'`, `"schedule": "@daily"`, `schedule = "0 9 * * *"`},
		"contains a space":     {"0, 30 * * * *", "0 ,30 * * * *", "0 9 - 17 * * *", "* /5 * * * *", "0 9 * * mon, fri"},
		"seconds and years":    {"0 */5 * * * *"},
		"follows the schedule": {"0 9 * * * /usr/bin/backup a, b"},
	} {
		for _, spec := range specs {
			_, err := cron.Parse(spec, nil)
			require.ErrorContains(t, err, cause, spec)
		}
	}
}
