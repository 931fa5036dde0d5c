package doctor

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"unicode/utf16"
)

// ShellWords quotes each argument for the usual shell of this system, and puts a space before it.
func ShellWords(args []string) string {
	quote := quoteForBash
	if runtime.GOOS == "windows" {
		quote = quoteForPowerShell
	}

	var b strings.Builder
	for _, arg := range args {
		b.WriteString(" " + quote(arg))
	}
	return b.String()
}

var (
	bareWord  = regexp.MustCompile(`^[\pL\pN_./:@+,-]+$`)
	plainText = regexp.MustCompile("^[^\\pC\\p{Zl}\\p{Zp}\\x{FFFD}\"`$!\\\\]*$") // nothing that double quotes leave special, or that is invisible
)

func quoteForBash(arg string) string {
	switch {
	case bareWord.MatchString(arg):
		return arg
	case plainText.MatchString(arg):
		return `"` + arg + `"`
	}

	var b strings.Builder
	for i := range len(arg) {
		if c := arg[i]; c < ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&b, `\%03o`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}

var (
	// PowerShell gives a meaning to a comma, to a leading @, and to a dot or a colon after a leading dash.
	barePowerShellWord = regexp.MustCompile(`^(--[a-z][a-z-]*|[\pL\pN_][\pL\pN_./:+-]*)$`)

	// It also takes typographic quotes for quotes.
	specialInPowerShell = regexp.MustCompile("[\\pC\\p{Zl}\\p{Zp}\\x{FFFD}\"“”„`$]")
)

// quoteForPowerShell writes each special character by its number. All versions of PowerShell read that, and it
// leaves no quote inside the word.
func quoteForPowerShell(arg string) string {
	if barePowerShellWord.MatchString(arg) {
		return arg
	}

	return `"` + specialInPowerShell.ReplaceAllStringFunc(arg, func(special string) (numbered string) {
		for _, unit := range utf16.Encode([]rune(special)) {
			numbered += fmt.Sprintf("$([char]%d)", unit)
		}
		return numbered
	}) + `"`
}
