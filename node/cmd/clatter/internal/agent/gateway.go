package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/site"
)

const defaultGatewayPort = "7947"

// gatewayFlags make an agent a gateway of its site.
type gatewayFlags struct {
	config site.Config
	tls    certfile.Paths
}

// gatewayOnly names the flags that need --site.
var gatewayOnly = []string{
	"site-listen", "site-advertise", "site-join", "site-federation", "site-secret", "site-secret-file", "site-tls-ca", "site-tls-cert", "site-tls-key",
	"export-read", "export-write", "export-queues", "export-services",
}

// add defines the flags, and returns their names.
func (f *gatewayFlags) add(flags *pflag.FlagSet) []string {
	c := &f.config
	flags.StringVar(&c.Site, "site", "", "`name` of this cluster among the sites; it makes the agent a gateway")
	flags.StringVar(&c.Listen, "site-listen", "127.0.0.1:"+defaultGatewayPort, "UDP `host:port` for traffic between gateways")
	flags.StringVar(&c.Advertise, "site-advertise", "", "`host:port` that other gateways dial (default: from --site-listen)")
	flags.StringArrayVar(&c.Join, "site-join", nil, "`seeds` among the gateways of other sites, in the forms of --join")
	flags.StringVar(&c.Federation, "site-federation", "", "`name` of the network of gateways (default \"clatter-wan\")")
	flags.StringVar(&c.Secret, "site-secret", "", "the gateways' `secret`; prefer the variable or a file")
	flags.StringVar(&c.SecretFile, "site-secret-file", "", "`file` with the gateways' secret")
	flags.StringVar(&f.tls.CA, "site-tls-ca", "", "PEM `file` of the gateways' certificate authority")
	flags.StringVar(&f.tls.Cert, "site-tls-cert", "", "PEM `file` of the certificate, with the URI spiffe://DOMAIN/node/SITE.NODE")
	flags.StringVar(&f.tls.Key, "site-tls-key", "", "PEM `file` of that certificate's key")
	flags.StringArrayVar(&c.Export.Read, "export-read", nil, "key `prefixes` that other sites may read, separated by commas; * is all")
	flags.StringArrayVar(&c.Export.Write, "export-write", nil, "`prefixes` of keys, locks, elections and counters that they may change")
	flags.StringArrayVar(&c.Export.Queues, "export-queues", nil, "`queues` that they may submit to")
	flags.StringArrayVar(&c.Export.Services, "export-services", nil, "`services` that they may look up")
	return append([]string{"site"}, gatewayOnly...)
}

// gatewayConfig returns nil if the agent is no gateway.
func gatewayConfig(f *gatewayFlags, given func(flag string) bool) (*site.Config, error) {
	if !given("site") {
		if i := slices.IndexFunc(gatewayOnly, given); i >= 0 {
			return nil, fmt.Errorf("--%s is for a gateway: name this site with --site", gatewayOnly[i])
		}
		return nil, nil
	}
	cfg, e := f.config, &f.config.Export
	cfg.Export = site.Export{Read: splitCommas(e.Read), Write: splitCommas(e.Write), Queues: splitCommas(e.Queues), Services: splitCommas(e.Services)}
	err := checkSiteSecretFile(&cfg)
	if err != nil {
		return nil, err
	}
	if cfg.TLS, err = f.tls.Load(certfile.Paths{CA: "--site-tls-ca", Cert: "--site-tls-cert", Key: "--site-tls-key"}); err != nil {
		return nil, err
	}
	return &cfg, nil
}

// checkSiteSecretFile refuses a missing file if the gateway joins others, which cannot have the secret
// that it would generate.
func checkSiteSecretFile(cfg *site.Config) error {
	path := cfg.SecretFile
	if _, err := os.Stat(path); path == "" || len(cfg.Join) == 0 || !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	file := display.Quote(path)
	if maybeSecret.MatchString(path) {
		if _, err := os.Stat(filepath.Dir(path)); err != nil || filepath.Base(path) == path {
			file = "the file"
		}
	}
	return fmt.Errorf("--site-secret-file: %s does not exist: give the path of a copy of the other gateways' secret file; "+
		"only a gateway without --site-join creates one", file)
}

// maybeSecret matches hex and base64, which an error must not repeat.
var maybeSecret = regexp.MustCompile(`^[A-Za-z0-9+/=_-]{16,}$`)

// splitCommas returns the elements of repeated flags that are themselves lists.
func splitCommas(lists []string) (all []string) {
	for element := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		if element = address.Trim(element); element != "" {
			all = append(all, element)
		}
	}
	return all
}

// ErrGatewayFlags is the cause of the context of [Duties.Start] if the gateway refuses its settings.
var ErrGatewayFlags = errors.New("the gateway cannot start")

var gatewayField = regexp.MustCompile(`(^| )(Site|Federation|Listen|Advertise|Join|SecretFile|Secret|TLS|Export\.[A-Z][a-z]+)\b`)

// gatewayError rewrites the faults of a site.Config in terms of flags, and returns other errors as they are.
func gatewayError(err error) error {
	if _, ok := errors.AsType[*node.ConfigError](err); !ok {
		return err
	}
	flags := map[string]string{"Site": "--site", "SecretFile": "--site-secret-file", "TLS": "--site-tls-cert"}
	var faults []string
	for line := range strings.Lines(err.Error()) {
		_, fault, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "config: ")
		faults = append(faults, gatewayField.ReplaceAllStringFunc(fault, func(match string) string {
			field := strings.TrimSpace(match)
			flag, special := flags[field]
			if kind, isExport := strings.CutPrefix(field, "Export."); isExport {
				flag = "--export-" + strings.ToLower(kind)
			} else if !special {
				flag = "--site-" + strings.ToLower(field)
			}
			return strings.Replace(match, field, flag, 1)
		}))
	}
	return fmt.Errorf("%w: %s", ErrGatewayFlags, strings.Join(faults, "; "))
}

// mirrorFlag is one element of --mirror.
type mirrorFlag struct{ site, from, to string }

func parseMirrors(lists []string) (all []mirrorFlag, err error) {
	for _, text := range splitCommas(lists) {
		name, prefixes, _ := strings.Cut(text, ":")
		from, to, ok := strings.Cut(prefixes, "=")
		m := mirrorFlag{address.Trim(name), address.Trim(from), address.Trim(to)}
		if !ok || m.site == "" || !strings.HasSuffix(m.to, "/") {
			return nil, fmt.Errorf("--mirror %s: use SITE:FROM=TO, where TO ends in a slash, as in nyc:config/=nyc/config/", display.Quote(text))
		}
		if m.from == "" {
			return nil, fmt.Errorf("--mirror %s: FROM is empty: give a prefix, or %s for every key", display.Quote(text), site.All)
		}
		all = append(all, m)
	}
	return all, nil
}
