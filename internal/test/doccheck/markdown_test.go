// Package doccheck tests the documentation: links resolve, cited protocol rules are defined, and Go
// snippets compile, handle their errors and behave as the pages say.
//
// Run it with CLATTER_TESTS=all. Add "-run TestSnippets -args -page docs/guides/locks.md" to build one page.
//
// # Snippets
//
// Every go block in the README and in docs is compiled in a separate module.
//
//   - Statements are compiled in a function that has ctx and n and returns an error. Declarations are
//     compiled in one package for each page. Neither needs imports.
//   - A block with "package main" is run, and its output must equal the next block, a text block. Put
//     <!-- runs until interrupted --> before a program that does not exit, to compare only the start.
//   - A block with another package clause has its Test functions run.
//   - Declare what a snippet assumes in an HTML comment that starts with "<!-- go".
//   - A dropped error fails the check. fmt.Print, "defer x.Close()" and "_ = f()" with a comment are allowed.
//   - The tests in testdata are compiled into a page's package. They run its loops through a restore, a
//     lost quorum and a failing job.
package doccheck

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../../.."

var checkout = os.DirFS(root)

// A page is a Markdown file, split into prose, fenced blocks and HTML comments.
type page struct {
	path   string   // from the root of the checkout
	prose  []string // one element per line of the file; empty inside blocks and comments
	blocks []block
}

// A block is a fenced code block, or an HTML comment that starts a line.
type block struct {
	line    int    // of the first line of text
	lang    string // the info string, or the first line of a comment
	text    string
	comment bool
	closed  bool
}

var fence = regexp.MustCompile("^(\\s*)(```+|~~~+)\\s*([^`\\s]*)[^`]*$")

func parsePage(name, text string) page {
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	p := page{path: name, prose: make([]string, len(lines))}
	for i := 0; i < len(lines); i++ {
		b := block{line: i + 2}
		var indent, end string
		if m := fence.FindStringSubmatch(lines[i]); m != nil {
			indent, end, b.lang = m[1], m[2], m[3]
		} else if rest, ok := strings.CutPrefix(strings.TrimSpace(lines[i]), "<!--"); ok {
			b.comment, end = true, "-->"
			rest, _, b.closed = strings.Cut(rest, end)
			b.lang = strings.TrimSpace(rest)
			if code, ok := strings.CutPrefix(b.lang, "go "); ok {
				b.lang, b.text, b.line = "go", code+"\n", i+1
			}
		} else {
			p.prose[i] = lines[i]
			continue
		}
		for !b.closed && i+1 < len(lines) {
			i++
			if b.comment {
				var before string
				before, _, b.closed = strings.Cut(lines[i], end)
				b.text += before + "\n"
			} else if b.closed = strings.HasPrefix(strings.TrimSpace(lines[i]), end); !b.closed {
				b.text += strings.TrimPrefix(lines[i], indent) + "\n"
			}
		}
		p.blocks = append(p.blocks, b)
	}
	return p
}

func readPage(t *testing.T, name string) page {
	t.Helper()
	text, err := fs.ReadFile(checkout, name)
	require.NoError(t, err)
	return parsePage(name, string(text))
}

// filesWith lists the files that have the extension. Listing every directory also makes go test
// discard its cached result when any source file changes.
func filesWith(t *testing.T, fsys fs.FS, ext string) []string {
	t.Helper()
	var names []string
	require.NoError(t, fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == ".git" || d.Name() == "vendor" || d.Name() == "node_modules"):
			return fs.SkipDir
		case !d.IsDir() && path.Ext(name) == ext:
			names = append(names, name)
		}
		return nil
	}))
	return names
}

func TestPagesSplitIntoProseBlocksAndComments(t *testing.T) {
	p := parsePage("p.md", "a\r\n  ```go\n  x := 1\n  ```\n<!-- go var y int -->\n````text\n```\n````\n<!-- go\nvar z int\n-->\n```sh\nls")
	require.Equal(t, "a", strings.Join(p.prose, ""))
	require.Equal(t, []block{
		{line: 3, lang: "go", text: "x := 1\n", closed: true},
		{line: 5, lang: "go", text: "var y int\n", comment: true, closed: true},
		{line: 7, lang: "text", text: "```\n", closed: true},
		{line: 10, lang: "go", text: "var z int\n\n", comment: true, closed: true},
		{line: 13, lang: "sh", text: "ls\n"},
	}, p.blocks)
}
