package cron_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/cron"
)

func firstTicks(t *testing.T, line string, zone *time.Location) (ticks []int64) {
	t.Helper()
	s, err := cron.Parse(line, zone)
	require.NoError(t, err)
	at := time.Date(2027, 1, 1, 0, 0, 1, 0, time.UTC)
	for range 20 {
		at = s.Next(at)
		ticks = append(ticks, at.Unix())
	}
	return ticks
}

func TestALineAsPeopleWriteItHasTheTicksOfItsPlainForm(t *testing.T) {
	for plain, typed := range map[string][]string{
		"0 0 1 1 *":       {"@yearly", "@annually", "0 0 1 January ?"},
		"0 0 1 * *":       {"@monthly", "0 0 */31 * *"},
		"0 0 * * 0":       {"@weekly", "0 0 ? * SUNDAY", "0 0 * * 7-0", "0 0 * * sun-sun", "0 0 * * 7-7", "0 0 * * */7"},
		"0 0 * * *":       {"@daily", "@midnight", " @DAILY # report", "0 */24 * * *", "0 0 * * MON-SUN", "0 0 * * 0-7", "0 0 * * 7-6", "0 0 ? * ?", "@every 24h"},
		"0 * * * *":       {"@hourly", "*/60 * * * *", "0/60 * * * *", "@every 1h", "@Every 60M", "TZ=Asia/Kathmandu @every 1h"},
		"0 9 * * 0,6":     {"0 9 * * sat-sun", "0 9 * * 6-0", "0 9 * * Saturday-Sunday"},
		"0 9 * * 0,1,2":   {"0 9 * * 7-2", "0 9 * * sun-tues"},
		"0 9 * * 0,3,5":   {"0 9 * * wed-sun/2"},
		"0 9 * 9,10 4":    {"0 9 ? Sept-October thurs"},
		"0 9 13 * *":      {"0 9 13 * ?"},
		"0 15 * * *":      {"TZ=Asia/Tokyo @daily", "cron_tz=Asia/Tokyo\t0 0 * * *", `CRON_TZ="Asia/Tokyo" 0 0 * * *`, "CRON_TZ=Asia/Tokyo\r\n0 0 * * *\r\n"},
		"30 2 * * mon":    {"\ufeff 30\t2  * * mon\r\n", "30\u00a02 * * mon", "30 2 * * mon #1 job", "30 2 * * mon# job", "# m h dom mon dow\n30 2 * * mon\n"},
		"30 2 * * monday": {`"30 2 * * mon"`, `'30 2 * * mon' # it's weekly`, `"30 2 * * mon" # the "job"`, `"30 2 * * mon # job"`, "“30 2 * * mon”"},
	} {
		want := firstTicks(t, plain, nil)
		for _, line := range typed {
			require.Equal(t, want, firstTicks(t, line, nil), "%q and %q", plain, line)
		}
	}
}

func TestAZonePrefixOverridesTheZoneArgument(t *testing.T) {
	require.Equal(t, firstTicks(t, "0 0 * * *", nil), firstTicks(t, "CRON_TZ=Asia/Tokyo 0 9 * * *", time.FixedZone("west", -3600)))
}

func TestStringShowsThePlainForm(t *testing.T) {
	for line, want := range map[string]string{
		"0  9 * * MON":                 "0 9 * * MON UTC",
		`"TZ=Asia/Tokyo @daily" # job`: "0 0 * * * Asia/Tokyo",
		"0 9 ? * *":                    "0 9 * * * UTC",
		"@every 90m":                   "every 1h30m0s",
	} {
		s, err := cron.Parse(line, nil)
		require.NoError(t, err)
		require.Equal(t, want, s.String())
	}
}

func TestEveryCountsFromTheUnixEpoch(t *testing.T) {
	s, err := cron.Parse("@every 11s", nil)
	require.NoError(t, err)
	for after, want := range map[int64]int64{-12: -11, -1: 0, 0: 11, 21: 22, 11e8: 11e8 + 11} {
		require.Equal(t, want, s.Next(time.Unix(after, 0)).Unix())
	}
}

func TestARefusedLineNamesTheCause(t *testing.T) {
	for cause, lines := range map[string][]string{
		"seconds":             {"0 0 9 * * *", "*/5 * * * * ?", "0 0 9 ? * MON-FRI", "0 0 9 * * ? 2027", "TZ=UTC 0 0 9 * * * # job"},
		"command":             {"0 9 * * * /usr/bin/backup", "0 9 * * * root run-parts /etc/cron.daily", "@daily backup.sh", "@every 1h backup"},
		"no single start":     {"@reboot", "@reboot /bin/start"},
		"@hourly":             {"@fortnightly", "@"},
		"duration":            {"@every", "@every 1d", "@every 5", "@every 0s", "@every -1m", "@every 1h 30m"},
		"is unknown":          {"TZ=Mars/Olympus 0 9 * * *"},
		"has no name":         {"CRON_TZ= 0 9 * * *"},
		"differ between":      {"TZ=Local 0 9 * * *"},
		"zone goes first":     {"0 9 * * * UTC", "0 9 * * * TZ=Asia/Tokyo"},
		"use @every":          {"*/90 * * * *", "0 */25 * * *", "0 0 * * */8"},
		"Quartz":              {"0 9 * * 5#2", "0 9 * * FRI#2", "0 9 * * 5L", "0 9 LW * *", "0 9 15W * *"},
		"wraps around":        {"0 9 * * fri-mon", "0 22-2 * * *", "0 22-0 * * *"},
		"is not 0 to 7":       {"0 9 * * su", "0 9 * * mondays", "0 9 * * sat-x"},
		"has 0 fields, not 5": {"# 0 9 * * *", "TZ=UTC", `""`},
		"one schedule":        {"0 9 * * *\n0 10 * * *"},
	} {
		for _, line := range lines {
			_, err := cron.Parse(line, nil)
			var bad *cron.SyntaxError
			require.ErrorAs(t, err, &bad, line)
			require.Contains(t, bad.Reason, cause, line)
			require.Equal(t, line, bad.Spec)
		}
	}
}
