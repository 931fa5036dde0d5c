package address

import (
	"os"
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/internal/textfile"
)

const fileScheme = "file://"

var scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

func isSeparator(r rune) bool { return r == ',' || r == ';' || isQuote(r) || textfile.IsPadding(r) }

// Seeds returns the seeds in lists, in order, with their schemes in lower case. It does not validate
// them. Commas, semicolons and white space separate seeds. Quotes, the brackets of a JSON or YAML list
// and comments that begin with # are left out.
//
// The path of a file:// seed may contain separators. If no file has the rest of the string as its
// name, the path ends before the next seed, comment or line.
func Seeds(lists ...string) (seeds []string) {
	for _, rest := range lists {
		for {
			if rest = strings.TrimLeftFunc(rest, isSeparator); rest == "" {
				break
			}
			var seed string
			seed, rest = cutSeed(rest)
			if seed != "" {
				seeds = append(seeds, seed)
			}
		}
	}
	return seeds
}

// cutSeed takes at least one byte from s, which begins with no separator.
func cutSeed(s string) (seed, rest string) {
	if s[0] == '#' {
		_, rest = cutBefore(s, func(r rune) bool { return r == '\n' || r == '\r' })
		return "", rest
	}
	if strings.HasPrefix(s, "[[") {
		return "", s[1:]
	}
	word, rest := cutBefore(s, isSeparator)
	if opensList(word) {
		return "", s[1:]
	}
	prefix := scheme.FindString(word)
	if strings.EqualFold(prefix, fileScheme) {
		path, rest := cutPath(s[len(prefix):])
		return fileScheme + path, rest
	}
	return strings.ToLower(prefix) + withoutListEnd(word[len(prefix):]), rest
}

func cutBefore(s string, f func(rune) bool) (before, rest string) {
	if i := strings.IndexFunc(s, f); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}

// opensList reports whether word begins with a bracket that does not belong to its host.
func opensList(word string) bool {
	inner, ok := strings.CutPrefix(word, "[")
	host, after, _ := strings.Cut(inner, "]")
	return ok && !isIP(host) && !strings.HasPrefix(after, ":")
}

func withoutListEnd(s string) string {
	if strings.Count(s, "]") > strings.Count(s, "[") {
		return strings.TrimSuffix(s, "]")
	}
	return s
}

// cutPath splits what follows file:// into the path and the rest of the list.
func cutPath(s string) (path, rest string) {
	if _, err := os.Stat(s); err == nil {
		return s, ""
	}
	_, rest = cutBefore(s, isSeparator)
	for rest != "" {
		next := strings.TrimLeftFunc(rest, isSeparator)
		word, after := cutBefore(next, isSeparator)
		gap := rest[:len(rest)-len(next)]
		if word == "" || word == "#" || word == "]" || strings.ContainsAny(gap, "\r\n") || looksLikeSeed(word) {
			break
		}
		rest = after
	}
	return withoutListEnd(s[:len(s)-len(rest)]), rest
}

func looksLikeSeed(word string) bool {
	_, _, err := HostPort(withoutListEnd(word))
	return scheme.MatchString(word) || (err == nil && !strings.ContainsAny(word, `/\`))
}
