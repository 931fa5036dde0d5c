package setting

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/placeholder"
)

const minToken = 16

// Tokens has the API's callers by the hashes of their tokens, so that the time of a lookup reveals none.
type Tokens map[[sha256.Size]byte]string

// Name returns the caller that has the token, or "".
func (t Tokens) Name(token string) string { return t[sha256.Sum256([]byte(token))] }

// ParseTokens reads a file with NAME TOKEN on each line. Its errors never quote the file.
func ParseTokens(text string) (Tokens, error) {
	if textfile.Trim(text) == "" {
		return nil, errors.New("is empty: write NAME TOKEN on each line, or only a comment to admit nobody")
	}

	names := Tokens{}
	for i, line := range strings.Split(text, "\n") {
		fields := strings.Fields(textfile.Trim(line))
		if comment := slices.IndexFunc(fields, func(f string) bool { return f[0] == '#' }); comment >= 0 {
			fields = fields[:comment]
		}
		if len(fields) == 0 {
			continue
		}

		if placeholder.Is(strings.Join(fields[1:], " ")) {
			return nil, fmt.Errorf("line %d: the token looks like a placeholder that was not filled in, which anyone can guess: "+
				"replace it, here and at its caller, with the output of 'openssl rand -hex 16'", i+1)
		}
		if len(fields) != 2 || command.NameProblem(fields[0]) != "" || strings.ContainsAny(fields[0], `:=,"'`) || len(fields[1]) < minToken ||
			strings.ContainsFunc(fields[1], func(r rune) bool { return r < ' ' || r == '"' || r == '\'' || r > '~' }) {
			return nil, fmt.Errorf("line %d: write NAME TOKEN without quotes, "+
				"with a token of at least %d ASCII characters, as from 'openssl rand -hex 16'", i+1, minToken)
		}

		sum := sha256.Sum256([]byte(fields[1]))
		if other := names[sum]; other != "" && other != fields[0] {
			return nil, fmt.Errorf("line %d: another caller has the same token", i+1)
		}
		names[sum] = fields[0]
	}
	return names, nil
}
