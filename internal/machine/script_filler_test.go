package machine

import (
	"regexp"
	"strconv"
	"strings"
)

// In a script and in its output, ~N stands for N bytes.
var (
	shortFiller = regexp.MustCompile(`~\d+`)
	longFiller  = regexp.MustCompile(`~{2,}`)
)

func expandFiller(line string) string {
	return shortFiller.ReplaceAllStringFunc(line, func(s string) string {
		n, _ := strconv.Atoi(s[1:])
		return strings.Repeat("~", n)
	})
}

func shortenFiller(line string) string {
	return longFiller.ReplaceAllStringFunc(line, func(s string) string { return "~" + strconv.Itoa(len(s)) })
}
