// Package placeholder recognizes an unexpanded variable reference, a template or a comment where a
// secret belongs. Anyone can guess such a text, so every setting that takes a secret refuses it.
package placeholder

import (
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/internal/textfile"
)

// name matches the conventional names of variables. Random text and passwords rarely do, because
// they mix upper and lower case.
const name = `(?:[A-Z][A-Z0-9]*(?:_+[A-Z0-9]+)+|[A-Z]*(?:SECRET|TOKEN|KEY|PASSWORD)[A-Z]*|[a-z]+(?:[_.][a-z][a-z0-9]*)+)`

// whole matches a text that consists of one placeholder.
var whole = regexp.MustCompile(`^(?:` + strings.Join([]string{
	`[\\$]?\$\{.*\}`,                  // shells, Compose, Terraform, GitHub Actions; also escaped
	`[\\$]?\$\(.*\)`,                  // Kubernetes, make, command substitution
	`[\\$]?\$` + name,                 // shells, systemd
	"`[a-z]+ [ -_a-~]+`",              // command substitution
	`\$(?i:env):\w+`,                  // PowerShell
	`%[A-Z_]+%|%(?i:[a-z]+_\w+)%`,     // cmd.exe
	`\{\{.*\}\}|\{%.*%\}|<%.*%>`,      // Helm, Jinja, ERB
	`\(\([\w./:-]+\)\)`,               // Concourse
	`<[\pL _-]+>|<path:[\w/.#-]+>`,    // documentation, Argo CD
	`[#%]?\{` + name + `\}#?`,         // format strings, Ruby, Octopus
	`%\(` + name + `\)s`,              // Python, supervisord
	`@+` + name + `@+|!` + name + `!`, // autoconf, delayed expansion in cmd.exe
	`__` + name + `__|<` + name + `>`, // markers for sed
}, "|") + `)$`)

// embedded matches a placeholder inside other text. It is stricter than whole, because a long
// random secret has many places at which it could match by chance.
var embedded = regexp.MustCompile(`\$\{` + name + `(?::?[-?][^}]*)?\}|\$\(` + name + `\)|%` + name +
	`%|\{\{-? *[.$]?[A-Za-z_][\w.]{3,}(?: [^{}]*)?\}\}|\$[A-Z]{2,}(?:_[A-Z0-9]{2,})+\b`)

// minSecret is the length of the shortest secret that is accepted anywhere, in bytes.
const minSecret = 16

// Is reports whether text is an unexpanded placeholder, or would be too short for a secret without
// the placeholders in it, as "prod-${APP_SECRET}" is. Padding and quotes around text are ignored.
func Is(text string) bool {
	text = textfile.Trim(strings.Trim(textfile.Trim(text), `"'`))
	if whole.MatchString(text) {
		return true
	}
	rest := embedded.ReplaceAllString(text, "")
	return len(rest) < len(text) && len(rest) < minSecret
}

var (
	// described matches a description in angle brackets, as documentation has it.
	described = regexp.MustCompile(`^<[\pL\d_.,:'-]+>$|<[^<>]*\pL[^<>]* [^<>]*>`)

	// reference matches the beginning of a variable or a template.
	reference = regexp.MustCompile(`\$[A-Za-z_{(]|%[A-Za-z_]{3,}%|\{\{.*\}\}|<\pL[^<>@]*>|%[A-Za-z]\b`)
)

// InSecret reports whether a secret that [Is] accepts still seems to have a placeholder, which deserves a warning.
func InSecret(text string) bool {
	return !Is(text) && (described.MatchString(text) || embedded.MatchString(text))
}

// InText reports whether a text that is not random, such as a path, seems to have a placeholder.
func InText(text string) bool { return Is(text) || reference.MatchString(text) }
