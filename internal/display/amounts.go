package display

import (
	"fmt"
	"strings"
	"time"
)

// Count returns "1 voter" or "2 voters".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Duration rounds d to about three digits.
func Duration(d time.Duration) string {
	switch size := d.Abs(); {
	case size >= 48*time.Hour:
		return fmt.Sprintf("%dd%dh", d/(24*time.Hour), size%(24*time.Hour)/time.Hour)
	case size >= time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	case size >= 10*time.Second:
		return d.Round(time.Second).String()
	case size >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	case size >= time.Millisecond:
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Microsecond).String()
}
