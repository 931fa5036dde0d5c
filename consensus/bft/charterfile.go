package bft

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
)

// Format returns the text file that [ParseCharter] reads.
func (c Charter) Format() []byte {
	b := fmt.Appendf(nil, "cluster %s\nversion %d\nmax-hold %v\n\n", quoted(c.Name), c.Version, c.MaxHold)
	for _, r := range c.Replicas {
		b = fmt.Appendf(b, "replica %s addr=%s peer=%s key=%s\n", quoted(r.Name), quoted(r.Addr), quoted(r.PeerAddr), FormatPublicKey(r.Key))
	}
	b = append(b, '\n')
	for _, m := range c.Members {
		b = fmt.Appendf(b, "member %s key=%s", quoted(m.Name), FormatPublicKey(m.Key))
		for _, p := range m.Write {
			b = fmt.Appendf(b, " write=%s", quoted(p))
		}
		for _, p := range m.Read {
			b = fmt.Appendf(b, " read=%s", quoted(p))
		}
		b = append(b, '\n')
	}
	return b
}

// ambiguous reports the characters that a value may have only inside double quotes. Read literally,
// a list, a wildcard or another kind of quotes would silently grant the wrong prefix.
func ambiguous(r rune) bool {
	return strings.ContainsRune("\"'`,;*#=‘’“”„", r) || !unicode.IsPrint(r) || textfile.IsPadding(r)
}

func quoted(s string) string {
	if s == "" || s[0] == ':' || strings.ContainsFunc(s, ambiguous) {
		return strconv.Quote(s)
	}
	return s
}

// ReadCharter reads a file with [ParseCharter].
func ReadCharter(path string) (Charter, error) {
	file, err := textfile.Read(path)
	if err != nil {
		return Charter{}, fmt.Errorf("read the charter: %w", err)
	}
	c, err := ParseCharter(file)
	if err != nil {
		return Charter{}, fmt.Errorf("%s: %w", display.Text(path), err)
	}
	return c, nil
}

// ParseCharter reads and validates a charter file. Any error is a *[CharterError].
//
//	cluster payments
//	version 1
//	max-hold 1m   # optional
//	replica a addr=a.example.com:7001 peer=a.example.com:7101 key=BASE64
//	member alice key=BASE64 write=jobs/ write=locks/ read=""
//
// Keywords ignore case. A value may be in double quotes, with Go's escapes.
func ParseCharter(file []byte) (Charter, error) {
	lines, err := textfile.Lines(file)
	if err != nil {
		return Charter{}, charterError("%v", err)
	}
	p := parser{owners: owners{}, settings: map[string]bool{}}
	for i, line := range lines {
		p.rest = line
		p.line()
		if p.err != nil {
			p.err.Line = i + 1
			return Charter{}, p.err
		}
	}
	for _, setting := range []string{"cluster", "version"} {
		if !p.settings[setting] {
			return Charter{}, charterError("there is no %q line", setting)
		}
	}
	if err := p.charter.Validate(); err != nil {
		return Charter{}, err
	}
	return p.charter, nil
}

// maxKeyword is the longest word that may be a mistyped keyword. A longer one is not quoted.
const maxKeyword = 24

type parser struct {
	charter  Charter
	owners   owners
	settings map[string]bool // that have been read
	rest     string          // of the current line
	err      *CharterError
}

func (p *parser) fail(format string, args ...any) {
	p.err, p.rest = cmp.Or(p.err, charterError(format, args...)), ""
}

// more skips padding and reports whether the line has anything left but a comment.
func (p *parser) more() bool {
	p.rest = strings.TrimLeftFunc(p.rest, textfile.IsPadding)
	return p.rest != "" && p.rest[0] != '#'
}

func (p *parser) until(stop func(rune) bool) (s string) {
	n := strings.IndexFunc(p.rest, stop)
	if n < 0 {
		n = len(p.rest)
	}
	s, p.rest = p.rest[:n], p.rest[n:]
	return s
}

// pair reads a keyword, an optional "=" or ":", and a value.
func (p *parser) pair() (keyword, value string) {
	keyword = strings.ToLower(p.until(func(r rune) bool { return r == '=' || r == ':' || textfile.IsPadding(r) }))
	if p.more() && (p.rest[0] == '=' || p.rest[0] == ':') {
		p.rest = p.rest[1:]
	}
	if !p.more() {
		p.fail(`%s has no value (the empty prefix is written "")`, display.Quote(keyword))
		return keyword, ""
	}
	if p.rest[0] == '"' {
		literal, err := strconv.QuotedPrefix(p.rest)
		if err != nil {
			p.fail("the value of %s has no closing quote, or an invalid escape", display.Quote(keyword))
			return keyword, ""
		}
		p.rest = p.rest[len(literal):]
		value, _ = strconv.Unquote(literal) // QuotedPrefix has checked it
		return keyword, value
	}
	value = p.until(unicode.IsSpace)
	if keyword != "key" && strings.ContainsFunc(value, ambiguous) {
		p.fail(`the value %s of %s is ambiguous: there are no lists or wildcards, so repeat the keyword for each value, and put a literal value in straight double quotes`,
			display.Quote(value), display.Quote(keyword))
	}
	return keyword, value
}

func (p *parser) line() {
	if !p.more() {
		return
	}
	switch keyword, value := p.pair(); keyword {
	case "replica":
		p.replica(value)
	case "member":
		p.member(value)
	default:
		p.setting(keyword, value)
	}
}

func (p *parser) setting(keyword, value string) {
	var err error
	switch keyword {
	case "cluster":
		p.charter.Name = value
	case "version":
		if p.charter.Version, err = strconv.ParseUint(value, 10, 64); err != nil {
			p.fail("version %s is not a whole number", display.Quote(value))
		}
	case "max-hold", "max_hold", "maxhold":
		keyword = "max-hold"
		if p.charter.MaxHold, err = time.ParseDuration(strings.ToLower(value)); err != nil {
			p.fail("max-hold %s is not a duration such as 90s or 5m", display.Quote(value))
		}
	default:
		const rule = "a line begins with cluster, version, max-hold, replica or member"
		// A long word is not quoted, because it may be a private key.
		if len(keyword) > maxKeyword {
			p.err = charterError("this is not a line of a charter (is it an approval or a key?): %s", rule)
		} else {
			p.err = charterError("unknown keyword %s: %s", display.Quote(keyword), rule)
		}
	}

	if p.settings[keyword] {
		p.fail("%s is set twice", keyword)
	}
	p.settings[keyword] = true

	if p.more() {
		p.fail("unexpected %s after the value of %s", display.Quote(p.rest), keyword)
	}
}

// attributes reads the rest of a party's line. Each of single must be there exactly once.
func (p *parser) attributes(single map[string]*string, repeated map[string]*[]string, usage string) {
	for p.more() {
		switch keyword, value := p.pair(); {
		case repeated[keyword] != nil:
			*repeated[keyword] = append(*repeated[keyword], value)
		case single[keyword] == nil:
			p.fail("unknown attribute %s: the form is %s", display.Quote(keyword), usage)
		case *single[keyword] != "":
			p.fail("%s is set twice", keyword)
		default:
			*single[keyword] = value
		}
	}
	for _, keyword := range []string{"addr", "peer", "key"} {
		if v := single[keyword]; v != nil && *v == "" {
			p.fail("%s is missing: the form is %s", keyword, usage)
		}
	}
}

func (p *parser) key(text string) []byte {
	key, err := parsePublic(text)
	if err != nil {
		p.fail("%s", err.Reason)
	}
	return key
}

func (p *parser) replica(name string) {
	r, key := Replica{Name: name}, ""
	p.attributes(map[string]*string{"addr": &r.Addr, "peer": &r.PeerAddr, "key": &key}, nil, "replica NAME addr=HOST:PORT peer=HOST:PORT key=KEY")
	r.Key = p.key(key)
	if p.err == nil {
		p.err = p.owners.addReplica(r)
	}
	p.charter.Replicas = append(p.charter.Replicas, r)
}

func (p *parser) member(name string) {
	m, key := Member{Name: name}, ""
	p.attributes(map[string]*string{"key": &key}, map[string]*[]string{"read": &m.Read, "write": &m.Write}, "member NAME key=KEY write=PREFIX read=PREFIX")
	m.Key = p.key(key)
	if p.err == nil {
		p.err = p.owners.addMember(m)
	}
	p.charter.Members = append(p.charter.Members, m)
}
