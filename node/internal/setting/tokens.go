package setting

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/textfile"
)

const minToken = 16

// Tokens has the API's callers by the hashes of their tokens, so that the time of a lookup reveals none.
type Tokens map[[sha256.Size]byte]string

// Name returns the caller that has the token, or "".
func (t Tokens) Name(token string) string { return t[sha256.Sum256([]byte(token))] }

// ReadTokens reads a file with NAME TOKEN on each line. Its errors never quote the file.
func ReadTokens(path string) (Tokens, error) {
	data, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read tokens: %w", err)
	}
	lines, err := textfile.Lines(data)
	if err != nil {
		return nil, fmt.Errorf("read tokens from %s: %w", path, err)
	}
	if strings.Join(lines, "") == "" { // as while it is being rewritten
		return nil, fmt.Errorf("%s is empty: write NAME TOKEN on each line, or only a comment to admit nobody", path)
	}
	names := Tokens{}
	for i, line := range lines {
		fields := strings.Fields(line)
		if comment := slices.IndexFunc(fields, func(f string) bool { return f[0] == '#' }); comment >= 0 {
			fields = fields[:comment]
		}
		if len(fields) == 0 {
			continue
		}
		if len(fields) != 2 || command.NameProblem(fields[0]) != "" || strings.ContainsAny(fields[0], `:=,"'`) || len(fields[1]) < minToken ||
			strings.ContainsFunc(fields[1], func(r rune) bool { return r < ' ' || r == '"' || r == '\'' || r > '~' }) {
			return nil, fmt.Errorf("%s:%d: write NAME TOKEN without quotes, with a token of at least %d ASCII characters, as from 'openssl rand -hex 16'", path, i+1, minToken)
		}
		sum := sha256.Sum256([]byte(fields[1]))
		if other := names[sum]; other != "" && other != fields[0] {
			return nil, fmt.Errorf("%s:%d: another caller has the same token", path, i+1)
		}
		names[sum] = fields[0]
	}
	return names, nil
}
