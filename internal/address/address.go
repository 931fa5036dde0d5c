// Package address parses network addresses and lists of seeds as they come from flags, environment
// variables and files. It also has the form of the names by which nodes are addressed.
package address

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/textfile"
)

// NameForm is what nodes and clusters may be called. Names stand in certificates and file
// names, and in gossip, where '#' parts them from the boot.
var NameForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// ErrNoPort is the error of [HostPort] for a host alone.
var ErrNoPort = errors.New("the port is missing: use host:port")

// isQuote reports whether r is a quotation mark. Env files and process managers pass on the quotes
// that a shell would remove.
func isQuote(r rune) bool { return strings.ContainsRune("\"'“”‘’", r) }

// Trim removes padding and quotes from both ends of one address.
func Trim(s string) string {
	return strings.TrimFunc(textfile.Trim(s), func(r rune) bool { return textfile.IsPadding(r) || isQuote(r) })
}

// HostPort splits host:port. The host may be empty, and the port 0. The port is a number, since names
// of services differ from machine to machine. With [ErrNoPort] it returns the host. Errors do not
// repeat s.
func HostPort(s string) (host string, port uint16, err error) {
	if strings.Contains(s, "://") {
		return "", 0, errors.New("it is a URL: use host:port")
	}
	if strings.ContainsFunc(s, isSeparator) {
		return "", 0, errors.New("it is not a single address: use host:port")
	}
	host, digits, err := net.SplitHostPort(s)
	if err != nil {
		host, err = withoutPort(s)
		return host, 0, err
	}
	if digits == "" {
		return "", 0, errors.New("nothing follows the colon: use host:port")
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return "", 0, errors.New("use host:port, where the port is a number up to 65535")
	}
	return host, uint16(n), nil
}

// withoutPort explains an address that net.SplitHostPort refuses.
func withoutPort(s string) (host string, err error) {
	last := strings.LastIndexByte(s, ':')
	bare := strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
	switch {
	case isDigits(s):
		return "", errors.New("a port alone is no address: use host:port")
	case last < 0 && s == bare && s != "":
		return s, ErrNoPort
	// fd00::1:7946 is an address with a port, and also another address without one.
	case last >= 0 && s == bare && isIP(s[:last]) && strings.Contains(s[:last], ":") && isDigits(s[last+1:]):
		return "", errors.New("an IPv6 address needs brackets: use host:port as in [fd00::1]:7946")
	case isIP(bare):
		return bare, ErrNoPort
	}
	return "", errors.New("use host:port, or [host]:port for IPv6")
}

func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

func isIP(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}
