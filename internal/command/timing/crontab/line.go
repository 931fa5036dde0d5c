package crontab

import (
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // the leader computes the ticks of stored schedules, and its machine may have no zone database
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/display"
)

// split returns the words of a line without its byte order mark, comments and surrounding quotes.
func split(spec string) []string {
	var text strings.Builder
	// Quotes may enclose the comment or precede it.
	for line := range strings.Lines(unquote(strings.TrimPrefix(spec, "\ufeff"))) {
		text.WriteString(cutComment(line))
		text.WriteByte(' ')
	}
	return strings.Fields(unquote(text.String()))
}

// cutComment removes a comment. It keeps the # of FRI#2, so that the field is refused instead of
// being read as every Friday.
func cutComment(line string) string {
	for i, r := range line {
		if r != '#' {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(line[:i])
		after, _ := utf8.DecodeRuneInString(line[i+1:])
		if !unicode.IsDigit(after) || (!unicode.IsLetter(before) && !unicode.IsDigit(before)) {
			return line[:i]
		}
	}
	return line
}

var quotes = [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"‘", "’"}}

// unquote removes white space and one pair of quotes from around a text.
func unquote(text string) string {
	text = strings.TrimSpace(text)
	for _, pair := range quotes {
		rest, opened := strings.CutPrefix(text, pair[0])
		if inner, after, closed := strings.Cut(rest, pair[1]); opened && closed && after == "" {
			return inner
		}
	}
	return text
}

// zoneName returns the name in a word such as CRON_TZ=Asia/Tokyo.
func zoneName(word string) (name string, ok bool) {
	key, name, ok := strings.Cut(word, "=")
	return unquote(name), ok && (strings.EqualFold(key, "CRON_TZ") || strings.EqualFold(key, "TZ"))
}

// cutZone removes a zone prefix and returns its zone, or fallback if there is no prefix.
func cutZone(words []string, fallback *time.Location) ([]string, *time.Location, error) {
	if len(words) == 0 {
		return nil, fallback, nil
	}
	name, ok := zoneName(words[0])
	switch {
	case !ok:
		return words, fallback, nil
	case name == "":
		return nil, nil, errors.New("the prefix has no name: write it as CRON_TZ=Europe/Berlin, without spaces")
	case name == "Local":
		return nil, nil, errors.New("the zone Local can differ between nodes: name one, such as Europe/Berlin")
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, nil, fmt.Errorf("%s is unknown: use a name such as Europe/Berlin", display.Quote(name))
	}
	return words[1:], zone, nil
}

// interval reads the words after @every.
func interval(words []string) (time.Duration, error) {
	if len(words) == 0 {
		return 0, errors.New("the duration is missing, as in @every 1h30m")
	}
	d, err := time.ParseDuration(strings.ToLower(words[0]))
	switch {
	case err != nil || d <= 0:
		return 0, fmt.Errorf("%s is not a positive duration such as 90s or 1h30m; the largest unit is h", display.Quote(words[0]))
	case len(words) > 1:
		return 0, fmt.Errorf("%s follows the duration: write the duration without spaces, and no command", display.Quote(strings.Join(words[1:], " ")))
	}
	return d, nil
}

var descriptors = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// fieldsOf returns the fields that the words stand for, or explains why they are not count. A descriptor has five.
func fieldsOf(words []string, count int) ([]string, error) {
	if len(words) > 0 && words[0][0] == '@' {
		return expand(words[0], words[1:])
	}
	advice := ": give one schedule, without a command"
	switch n := len(words); {
	case n == count:
		return words, nil
	case n > 1 && isKey(words[0], words[1]):
		return nil, fmt.Errorf("it begins with %s, as in a configuration file: give only the schedule", display.Quote(words[0]))
	case n == len(fields):
		advice = ": put the seconds first, or use cron.Parse"
	case n < count:
		advice = ""
	case hasSplitField(words[:count+1]):
		return nil, errors.New("a field contains a space: write lists, ranges and steps without spaces, as in 0,30")
	case !looksLikeField(words[count]):
		return nil, trailing(words[count:])
	case n > len(fields)+2:
	case count == len(fields):
		advice = ": seconds and years are not supported here; use cron.ParseWithSeconds if the first field is the second, and remove a year"
	default:
		advice = ": years are not supported, so remove the last field"
	}
	return nil, fmt.Errorf("it has %d fields, not %d%s", len(words), count, advice)
}

// isKey reports whether a word is a key or a list marker of YAML, JSON, TOML or an env file.
func isKey(word, next string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(word, `"'`))
	return word == "-" || (unicode.IsLetter(first) && (strings.ContainsAny(word, ":=") || next[0] == '='))
}

// hasSplitField reports whether white space stands next to a comma, hyphen or slash inside a field.
func hasSplitField(words []string) bool {
	for i, next := range words[1:] {
		if strings.ContainsAny(words[i][len(words[i])-1:], ",-/") || (strings.ContainsAny(next[:1], ",-/") && (len(next) == 1 || looksLikeField(next[1:]))) {
			return true
		}
	}
	return false
}

func expand(descriptor string, rest []string) ([]string, error) {
	line, ok := descriptors[strings.ToLower(descriptor)]
	switch {
	case strings.EqualFold(descriptor, "@reboot"):
		return nil, errors.New("@reboot is not supported, because a cluster has no single start: submit the task when the program starts")
	case !ok:
		return nil, fmt.Errorf("%s is not @yearly, @annually, @monthly, @weekly, @daily, @midnight, @hourly or @every", display.Quote(descriptor))
	case len(rest) > 0:
		return nil, trailing(rest)
	}
	return strings.Fields(line), nil
}

// looksLikeField tells the sixth field of a line with seconds or years from a command.
func looksLikeField(word string) bool {
	if strings.ContainsAny(word[:1], "0123456789*?") {
		return true
	}
	word = strings.ToLower(word)
	if end := strings.IndexAny(word, ",-/#"); end >= 0 {
		word = word[:end]
	}
	_, err := weekdays.value(word)
	return err == nil || word == "l"
}

// trailing is the error for words after a complete schedule.
func trailing(words []string) error {
	text := display.Quote(strings.Join(words, " "))
	if _, ok := zoneName(words[0]); ok || words[0] == "UTC" {
		return fmt.Errorf("%s follows the schedule: a time zone goes first, as in CRON_TZ=UTC 0 9 * * *", text)
	}
	return fmt.Errorf("%s follows the schedule: leave out the user and the command of a crontab line", text)
}
