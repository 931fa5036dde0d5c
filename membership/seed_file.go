package membership

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
)

// file is "file:///path". It is read on every call, so that whoever writes it restarts no node.
type file string

// fileOf reads what follows "file://".
func fileOf(path string) (Discoverer, error) {
	if rest, ok := strings.CutPrefix(path, "localhost/"); ok {
		path = "/" + rest
	}
	if drive := strings.TrimPrefix(path, "/"); filepath.VolumeName(drive) != "" { // file:///C:/seeds
		path = drive
	}
	// A relative path would depend on where the process was started.
	if !filepath.IsAbs(path) {
		return nil, errors.New("want file:///absolute/path")
	}
	return file(path), nil
}

// Discover returns the addresses that the file names, of either IP version.
func (f file) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	return f.find(ctx, netip.AddrPort{})
}

// find resolves the seeds of the file. A bad seed is reported and hides none of the others.
func (f file) find(ctx context.Context, own netip.AddrPort) ([]netip.AddrPort, error) {
	content, err := f.read()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, noAddress("the file does not exist")
	}
	if err != nil {
		return nil, err
	}
	lines, err := textfile.Lines(content)
	if err != nil {
		return nil, err
	}
	entries, err := parseSeedLines(lines, own)
	if len(entries) == 0 && err == nil {
		return nil, noAddress("the file names no seeds")
	}
	found, failed := resolve(ctx, entries)
	return found, errors.Join(err, failed)
}

// read takes the path literally, and as a URL with escapes such as %20 if no such file exists.
func (f file) read() ([]byte, error) {
	content, err := textfile.Read(string(f))
	if path, bad := url.PathUnescape(string(f)); errors.Is(err, fs.ErrNotExist) && bad == nil && path != string(f) {
		return textfile.Read(path)
	}
	return content, err
}

var (
	// seedComment matches from the start of a comment, or a line that is a rule such as "---".
	seedComment = regexp.MustCompile(`#.*|(^|[\s\pZ])(//|--|;).*|^(?i:rem)(\s.*|$)|^[-=*_~]+$`)
	// seedBullet begins an item of a YAML or Markdown list.
	seedBullet = regexp.MustCompile(`^[-*]\s+`)
)

// parseSeedLines returns the seeds of a file, and an error for everything else that is no comment.
func parseSeedLines(lines []string, own netip.AddrPort) (entries []Discoverer, err error) {
	entries, err = parseSeeds(lines, own, true)
	if len(entries) == 0 {
		return parseSeeds(lines, own, false) // it may be another file, such as that of the secret
	}
	return entries, err
}

// shortLine is the length below which a line cannot be a secret.
const shortLine = 16

// parseSeeds is parseSeedLines. Its errors quote from long lines only if quoteAll is set.
func parseSeeds(lines []string, own netip.AddrPort, quoteAll bool) (entries []Discoverer, err error) {
	var errs []error
	for i, line := range lines {
		where := func(text string) string {
			if !quoteAll && len(lines[i]) >= shortLine {
				return fmt.Sprintf("line %d", i+1)
			}
			return fmt.Sprintf("line %d: %s", i+1, display.Quote(text))
		}
		if at := seedComment.FindStringIndex(line); at != nil {
			comment := textfile.Trim(line[at[0]:])
			if line = line[:at[0]]; line != "" && hidesSeed(comment) {
				errs = append(errs, &seedError{where(comment), errors.New("the semicolon may begin a comment or separate seeds: use # or a comma")})
			}
		}
		for _, text := range address.Seeds(seedBullet.ReplaceAllString(line, "")) {
			if len(entries)+len(errs) == maxSeeds {
				return entries, errors.Join(append(errs, &seedError{where(text), errTooManySeeds})...)
			}
			if from, err := lineSourceOf(text); err != nil {
				errs = append(errs, &seedError{where(text), err})
			} else {
				entries = append(entries, listedSeed{where(text), from, own})
			}
		}
	}
	return entries, errors.Join(errs...)
}

// hidesSeed reports whether a trailing comment is a semicolon followed by a seed.
func hidesSeed(comment string) bool {
	words := address.Seeds(comment)
	return strings.HasPrefix(comment, ";") && len(words) > 0 && CheckSeed(words[0]) == nil
}

// lineSourceOf is sourceOf for the forms that a file may hold.
func lineSourceOf(text string) (Discoverer, error) {
	from, err := sourceOf(text)
	switch from.(type) {
	case file, lan:
		return nil, errors.New("a seed file cannot name file:// or lan://: put it in Join")
	}
	return from, err
}

// listedSeed is one seed of a file, or one target of an SRV record.
type listedSeed struct {
	where string
	from  Discoverer
	own   netip.AddrPort
}

// Discover adds the place to the errors of the seed.
func (e listedSeed) Discover(ctx context.Context) ([]netip.AddrPort, error) {
	found, err := find(ctx, e.from, e.own)
	if err != nil {
		err = &seedError{e.where, err}
	}
	return found, err
}
