package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAScheduleIsStoredListedRunAndRemoved(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	put := func(schedule string, flags ...string) []string {
		return append([]string{"schedules", "put", "bulletins", "digest/ada", schedule, `{"To": "ada"}`}, flags...)
	}
	const tokyo = "CRON_TZ=Asia/Tokyo 0 8 29 2 *"
	c.fails(t, exitNotFound, put(tokyo)...)
	c.fails(t, exitUsage, put("0 25 * * *", "--create")...)
	c.fails(t, exitUsage, put(tokyo, "--create", "--fair-key=")...)
	c.fails(t, exitUsage, put(tokyo, "--create", "--catch-up=never")...)
	c.ok(t, put(tokyo, "--create", "--fair-key=ada", "--unique=ada")...)

	require.Regexp(t, `digest/ada +0 8 29 2 \* Asia/Tokyo +- +\S+ +active`, c.ok(t, "schedules", "list", "bulletins"))
	require.Regexp(t, `"schedules": 1,(?s:.*)"stored": true,\s+"fair_key": "ada"`, c.ok(t, "queues", "show", "bulletins", "-o=json"))
	id := strings.TrimSpace(c.ok(t, "schedules", "run-now", "bulletins", "digest/ada"))
	require.Regexp(t, `"To": ?"ada"`, c.ok(t, "tasks", "show", "bulletins", id))
	c.fails(t, exitConflict, "schedules", "run-now", "bulletins", "digest/ada")

	c.fails(t, exitNotFound, "schedules", "remove", "bulletins", "digest/a", "--yes")
	c.ok(t, "schedules", "remove", "bulletins", "digest/ada", "--yes")
	require.NotContains(t, c.ok(t, "schedules", "list", "bulletins"), "digest/ada")
	c.ok(t, "queues", "delete", "bulletins", "--force", "--yes")
}
