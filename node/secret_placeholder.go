package node

import (
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/node/internal/placeholder"
)

// insecurePrefix begins a line of a secret file that admits a placeholder on purpose. Earlier
// releases accepted one in Config.Secret, and their clusters need it until they have rotated.
const insecurePrefix = "insecure "

// placeholderAdvice is the reason for refusing a placeholder in Config.Secret. It does not quote the
// value, which might be a real secret after all.
const placeholderAdvice = "it looks like a placeholder that was not filled in, which anyone can guess: give the real secret, such as the output of `openssl rand -hex 32`. " +
	"If a running cluster already uses this text, keep its data and rotate: restart one node at a time with SecretFile instead, " +
	`whose first line is insecure "THE TEXT" and whose second line is a new secret; ` +
	"when all nodes have that file, swap the two lines on every node, and then remove the insecure line on every node; see docs/deployment.md"

// insecureSecret returns the placeholder of a line such as: insecure "${NAME}". The text is quoted
// as in Go, so that it can include the quotes and line endings that a variable may have had.
func insecureSecret(line string) (secret string, ok bool) {
	quoted, ok := strings.CutPrefix(line, insecurePrefix)
	if !ok {
		return "", false
	}
	secret, err := strconv.Unquote(strings.TrimSpace(quoted))
	return secret, err == nil && len(secret) >= minSecretBytes && placeholder.Is(secret)
}
