// Package duration detects durations that were written without a unit. Go accepts Timeout: 30 and
// reads it as 30 ns, which silently disables or breaks most settings.
//
// Zero and negative values pass; their meaning is up to the caller. The text of each error continues a
// sentence that begins with the name of the setting.
package duration

import (
	"fmt"
	"time"
)

// Setting refuses a value below 1 ms. It is for values that are normally constants.
func Setting(d time.Duration) error { return atLeast(d, time.Millisecond) }

// SettingOrNone is Setting for a field in which 0 selects the default, so that programs write
// time.Nanosecond for no time at all.
func SettingOrNone(d time.Duration) error {
	if d == time.Nanosecond {
		return nil
	}
	return Setting(d)
}

// Computed is for values that may come from time.Until or a division. It refuses only those below
// 100 µs, which still includes a day in seconds and a minute in milliseconds.
func Computed(d time.Duration) error { return atLeast(d, 100*time.Microsecond) }

func atLeast(d, least time.Duration) error {
	if d <= 0 || d >= least {
		return nil
	}
	return fmt.Errorf("is %v, below the minimum of %v: a number without a unit is nanoseconds, so write it as in %d*time.Second", d, least, int64(d))
}
