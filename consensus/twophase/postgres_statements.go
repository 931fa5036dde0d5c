package twophase

import (
	"regexp"
	"slices"
	"strings"
)

// sqlToken matches the first token of any text that is not empty. Of a block comment and of a
// dollar-quoted string it matches only the opening.
var sqlToken = regexp.MustCompile(`^(?s:[\s\v]+|--[^\r\n]*|/\*|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|` +
	`\$(?:[A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$|[\w[:^ascii:]][\w$[:^ascii:]]*|.)`)

// endingCommand returns the first command in query that would end a transaction, or "".
func endingCommand(query string) string {
	for query != "" {
		var words []string
		words, query = nextStatement(query)
		switch {
		case len(words) == 0:
		case words[0] == "COMMIT", words[0] == "END", words[0] == "ABORT", words[0] == "ROLLBACK" && !slices.Contains(words, "TO"):
			return words[0]
		case len(words) == 3 && words[0] == "PREPARE" && words[1] == "TRANSACTION" && words[2] != "AS" && words[2] != "(":
			return "PREPARE TRANSACTION"
		}
	}
	return ""
}

// nextStatement returns up to three leading tokens of the first statement, in upper case, and the
// statements after it.
func nextStatement(text string) (words []string, rest string) {
	last := !strings.Contains(text, ";")
	for text != "" && (len(words) < 3 || !last) {
		token := sqlToken.FindString(text)
		text = text[len(token):]
		switch {
		case token == ";":
			return words, text
		case token == "/*":
			text = afterComment(text)
			continue
		case strings.TrimSpace(token) == "" || strings.HasPrefix(token, "--"):
			continue
		case len(token) > 1 && token[0] == '$':
			_, text, _ = strings.Cut(text, token)
		}
		if len(words) < 3 {
			words = append(words, strings.ToUpper(token))
		}
	}
	return words, ""
}

// afterComment skips the rest of a block comment. They nest.
func afterComment(text string) string {
	for depth := 1; depth > 0 && text != ""; text = text[1:] {
		if strings.HasPrefix(text, "/*") {
			depth, text = depth+1, text[1:]
		} else if strings.HasPrefix(text, "*/") {
			depth, text = depth-1, text[1:]
		}
	}
	return text
}
