package doccheck

import (
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var (
	codeSpan   = regexp.MustCompile("``.*?``|`[^`]*`")
	heading    = regexp.MustCompile(`^#{1,6}\s+(.*?)[\s#]*$`)
	htmlAnchor = regexp.MustCompile(`<a\s+(?:id|name)="([^"]+)"`)
	markup     = regexp.MustCompile(`</?a\b[^>]*>|\]\([^)]*\)`)
	notInSlug  = regexp.MustCompile(`[^\pL\pN _-]`)
	// An inline link or image, a reference definition, or an HTML attribute.
	link = regexp.MustCompile(`\]\(<?([^)\s>]*)|^\s*\[[^\]^]+\]:\s+(\S+)|\b(?:href|src)="([^"]*)"`)
)

// anchors returns the fragments that GitHub resolves on the page.
func (p page) anchors() map[string]bool {
	all := map[string]bool{}
	seen := map[string]int{}
	for _, line := range p.prose {
		for _, m := range htmlAnchor.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, ""), -1) {
			all[m[1]] = true
		}
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		slug := notInSlug.ReplaceAllString(strings.ToLower(markup.ReplaceAllString(m[1], "")), "")
		slug = strings.ReplaceAll(slug, " ", "-")
		if n := seen[slug]; n > 0 {
			all[fmt.Sprintf("%s-%d", slug, n)] = true
		}
		all[slug] = true
		seen[slug]++
	}
	return all
}

func brokenLinks(t *testing.T, fsys fs.FS) (broken []string) {
	var pages []page
	anchors := map[string]map[string]bool{}
	for _, name := range filesWith(t, fsys, ".md") {
		text, err := fs.ReadFile(fsys, name)
		require.NoError(t, err)
		p := parsePage(name, string(text))
		pages, anchors[name] = append(pages, p), p.anchors()
	}
	require.NotEmpty(t, pages)
	for _, p := range pages {
		for i, line := range p.prose {
			for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, ""), -1) {
				target := m[1] + m[2] + m[3]
				if why := resolve(fsys, anchors, p.path, target); why != "" {
					broken = append(broken, fmt.Sprintf("%s:%d: %s: %s", p.path, i+1, target, why))
				}
			}
		}
	}
	return broken
}

// resolve says why a link on the page from is broken, or returns "".
func resolve(fsys fs.FS, anchors map[string]map[string]bool, from, target string) string {
	u, err := url.Parse(target)
	if err != nil || target == "" {
		return "not a URL"
	}
	if u.Scheme != "" {
		return ""
	}
	file := from
	if u.Path != "" {
		file = path.Join(path.Dir(from), u.Path)
	}
	if _, err := fs.Stat(fsys, file); err != nil {
		return "no such file"
	}
	if known, markdown := anchors[file]; markdown && u.Fragment != "" && !known[u.Fragment] {
		return "no such anchor"
	}
	return ""
}

func TestLinksResolve(t *testing.T) {
	for _, problem := range brokenLinks(t, checkout) {
		t.Error(problem)
	}
}

func TestLinksThatAreBrokenAreReported(t *testing.T) {
	require.Equal(t, []string{
		"a.md:2: docs/c.md: no such file",
		"a.md:2: docs/b.md#hidden: no such anchor",
		"a.md:3: ../a.md: no such file",
		"docs/b.md:7: #top: no such anchor",
	}, brokenLinks(t, fstest.MapFS{
		"a.md": {Data: []byte("# Top\n[x](docs/c.md) [x](docs/b.md#hidden) `f[T](x)` [x](https://example.com/y)\n[ref]: ../a.md\n" +
			"[x](docs/b.md#adminremove-and-co) [x](docs/b.md#adminremove-and-co-1) [x](docs/b.md#p3) [x](docs)")},
		"docs/b.md": {Data: []byte("## `Admin.Remove`, and co\n## `Admin.Remove`, and co\n<a id=\"p3\"></a>\n```sh\n# hidden\n```\n[x](../a.md#top) [x](#top)")},
	}))
}
