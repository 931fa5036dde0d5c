// Package setting reads settings as people type them. The command line and node.ConfigFromEnv share
// it, so that a variable means the same to both. Errors say what to type; callers name the setting.
package setting

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
)

// Errors for text that is not a value of the type.
var (
	ErrBool     = errors.New("use true or false")
	ErrInt      = errors.New("use a whole number")
	ErrDuration = errors.New("use a number with a unit, such as 500ms, 30s, 5m, 24h or 7d")
)

// PlainBool rewrites yes, no, on and off for strconv.ParseBool.
func PlainBool(value string) string {
	value = strings.ToLower(value)
	switch value {
	case "yes", "y", "on":
		return "true"
	case "no", "n", "off":
		return "false"
	}
	return value
}

// Bool reads a truth value.
func Bool(text string) (bool, error) {
	b, err := strconv.ParseBool(PlainBool(text))
	if err != nil {
		return false, ErrBool
	}
	return b, nil
}

// Int reads a decimal number.
func Int(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, ErrInt
	}
	return n, nil
}

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*(\d)`)

// PlainInt rewrites a number for strconv.ParseInt with the base 0, which would read 010 as octal.
func PlainInt(text string) string {
	return leadingZeros.ReplaceAllString(strings.TrimSpace(text), "$1$2")
}

var leadingDays = regexp.MustCompile(`^([-+]?[0-9.]+)d(.*)$`)

// DaysToHours rewrites a duration such as 7d or 2d12h for time.ParseDuration. A day has 24 hours.
func DaysToHours(text string) string {
	if m := leadingDays.FindStringSubmatch(text); m != nil {
		if days, err := strconv.ParseFloat(m[1], 64); err == nil {
			return strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + m[2]
		}
	}
	return text
}

// PositiveDuration reads a duration above zero, which may have days.
func PositiveDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(DaysToHours(text))
	if err != nil {
		return 0, ErrDuration
	}
	if d <= 0 {
		return 0, errors.New("use a duration above zero")
	}
	return d, nil
}

// FinalizeAfter reads a duration of at least a second, or "manual" as node.FinalizeManually.
func FinalizeAfter(text string) (time.Duration, error) {
	if text = strings.ToLower(text); text == "manual" || text == "manually" {
		return -1, nil
	}
	d, err := PositiveDuration(text)
	if err != nil || d < time.Second {
		return 0, errors.New("use 1s or more, such as 10m or 24h, or manual")
	}
	return d, nil
}

// OneOf returns the choice whose name is text, in any case. There are at least two choices.
func OneOf[T fmt.Stringer](text string, choices ...T) (T, error) {
	names := make([]string, len(choices))
	for i, choice := range choices {
		names[i] = strings.ToLower(choice.String())
		if strings.EqualFold(text, names[i]) {
			return choice, nil
		}
	}
	last := len(names) - 1
	return choices[0], fmt.Errorf("use %s or %s", strings.Join(names[:last], ", "), names[last])
}

// Labels reads key=value pairs that are separated by commas.
func Labels(list string) (map[string]string, error) {
	labels := map[string]string{}
	for pair := range strings.SplitSeq(list, ",") {
		if pair = address.Trim(pair); pair == "" {
			continue
		}
		key, value, ok := strings.Cut(pair, "=")
		key, value = address.Trim(key), address.Trim(value)
		if !ok {
			return nil, fmt.Errorf("%s: use key=value", display.Quote(pair))
		}
		if other, twice := labels[key]; twice && other != value {
			return nil, fmt.Errorf("%s has two values", display.Quote(key))
		}
		labels[key] = value
	}
	return labels, nil
}

// LogLevel reads the name of a level.
func LogLevel(text string) (level slog.Level, err error) {
	if level.UnmarshalText([]byte(strings.Replace(strings.ToLower(text), "warning", "warn", 1))) != nil {
		return 0, errors.New("use debug, info, warn or error")
	}
	return level, nil
}

// LogIsJSON reads the name of a log format.
func LogIsJSON(text string) (bool, error) {
	if text = strings.ToLower(text); text != "text" && text != "json" {
		return false, errors.New("use text or json")
	}
	return text == "json", nil
}

// Logger returns a logger with that level and format.
func Logger(w io.Writer, level slog.Level, json bool) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if json {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
