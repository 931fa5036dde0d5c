package doccheck

import (
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	ruleList  = regexp.MustCompile(`\b[Pp]rotocol(?: rules?)? (\d+[a-z]?(?:(?:, | and | to )\d+[a-z]?)*)\b`)
	ruleRange = regexp.MustCompile(`(\d+)[a-z]?(?: to (\d+))?`)
	// The word boundary and the preceding character exclude names such as elliptic.P256 and "P-256".
	// S3 is the storage protocol.
	invariant     = regexp.MustCompile(`(?:^|[^\w.-])([DFLMRTVW][1-9]|S[12]|P[1-9]\d?)\b`)
	scriptComment = regexp.MustCompile(`(?m)^#.*$`)
)

// citations returns the anchors of the rules and invariants that the comments cite.
func citations(comments []string) (anchors []string) {
	var words []string
	for _, c := range comments {
		words = append(words, strings.Fields(strings.Trim(c, "/*#"))...)
	}
	text := strings.Join(words, " ") // a citation can wrap across lines
	for _, list := range ruleList.FindAllStringSubmatch(text, -1) {
		for _, m := range ruleRange.FindAllStringSubmatch(list[1], -1) {
			anchors = append(anchors, "rule-"+m[1])
			first, _ := strconv.Atoi(m[1])
			last, _ := strconv.Atoi(m[2]) // 0 without a range
			for n := first + 1; n <= last; n++ {
				anchors = append(anchors, fmt.Sprint("rule-", n))
			}
		}
	}
	for _, m := range invariant.FindAllStringSubmatch(text, -1) {
		anchors = append(anchors, strings.ToLower(m[1]))
	}
	return anchors
}

func goComments(src []byte) (comments []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(src)), src, nil, scanner.ScanComments)
	for {
		switch _, tok, text := s.Scan(); tok {
		case token.EOF:
			return comments
		case token.COMMENT:
			comments = append(comments, text)
		}
	}
}

func TestCitedRulesHaveAnchors(t *testing.T) {
	testsize.Medium(t)
	defined := readPage(t, "docs/design/protocol.md").anchors()
	cited := map[string]bool{}
	for _, name := range append(filesWith(t, checkout, ".go"), filesWith(t, checkout, ".txt")...) {
		src, err := fs.ReadFile(checkout, name)
		require.NoError(t, err)
		comments := scriptComment.FindAllString(string(src), -1)
		if strings.HasSuffix(name, ".go") {
			comments = goComments(src)
		}
		for _, anchor := range citations(comments) {
			if !defined[anchor] && !cited[anchor] {
				t.Errorf("%s cites a rule that docs/design/protocol.md does not define: add <a id=%q></a>", name, anchor)
			}
			cited[anchor] = true
		}
	}
	require.NotEmpty(t, cited)
}

func TestCitedRulesAreFoundInEveryForm(t *testing.T) {
	src := "// Protocol 7a, see (protocol\n// 8) and protocol 29 to 31, protocol 1 and 2.\n" +
		"var s = \"protocol 99\" /* L1, L2 (P10), not elliptic.P256 or UTF8 */"
	require.Equal(t,
		[]string{"rule-7", "rule-8", "rule-29", "rule-30", "rule-31", "rule-1", "rule-2", "l1", "l2", "p10"},
		citations(goComments([]byte(src))))
}
