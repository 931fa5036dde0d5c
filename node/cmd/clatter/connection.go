package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node"
)

const defaultCluster = "clatter"

// connection holds the flags that say which cluster to reach, and the credentials for it.
type connection struct {
	addrs                  []string
	cluster                string
	secret, secretFile     string
	tlsCA, tlsCert, tlsKey string
	pace                   paceFlag
}

func (c *connection) addFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.StringArrayVar(&c.addrs, "addr", nil, "`host:port` of any node; several may be separated by commas")
	flags.StringVar(&c.cluster, "cluster", defaultCluster, "`name` of the cluster")
	flags.StringVar(&c.secret, "secret", "", "the cluster's `secret`; other users can see flags, so prefer the variable or a file")
	flags.StringVar(&c.secretFile, "secret-file", "", "`file` with the cluster's secret")
	flags.StringVar(&c.tlsCA, "tls-ca", "", "PEM `file` of the certificate authority, if the cluster has its own")
	flags.StringVar(&c.tlsCert, "tls-cert", "", "PEM `file` of this node's certificate")
	flags.StringVar(&c.tlsKey, "tls-key", "", "PEM `file` of the certificate's key")
	flags.Var(&c.pace, "pace", "the cluster's timing: lan, fast or wan")
	fromEnv(flags, "addr", "cluster", "secret", "secret-file", "tls-ca", "tls-cert", "tls-key", "pace")
	completeWith(root, "pace", "lan", "fast", "wan")
}

// config returns the settings that a command's node and an agent have in common.
func (c *connection) config() (node.Config, error) {
	tlsConfig, err := c.tlsConfig()
	if err != nil {
		return node.Config{}, withExit(exitUsage, err)
	}
	return node.Config{Cluster: c.cluster, Secret: c.secret, SecretFile: c.secretFile, TLS: tlsConfig, Pace: node.Pace(c.pace)}, nil
}

func (c *connection) tlsConfig() (*tls.Config, error) {
	if c.tlsCA == "" && c.tlsCert == "" && c.tlsKey == "" {
		return nil, nil
	}
	if c.tlsCA == "" || c.tlsCert == "" || c.tlsKey == "" {
		return nil, errors.New("--tls-ca, --tls-cert and --tls-key are needed together")
	}
	authority, caErr := readPEM("--tls-ca", c.tlsCA)
	chain, certErr := readPEM("--tls-cert", c.tlsCert)
	key, keyErr := readPEM("--tls-key", c.tlsKey)
	if err := errors.Join(caErr, certErr, keyErr); err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("--tls-ca: %s holds no certificate", c.tlsCA)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err == nil {
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]) // GODEBUG can leave it unset
	}
	if err != nil {
		return nil, fmt.Errorf("--tls-cert %s and --tls-key %s: %w", c.tlsCert, c.tlsKey, err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}, nil
}

// readPEM reads a PEM file in any Unicode encoding, with any line endings and indentation.
func readPEM(flag, path string) ([]byte, error) {
	file, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	if len(file) == 0 {
		return nil, fmt.Errorf("%s: %s is empty", flag, path)
	}
	lines, err := textfile.Lines(file)
	text := strings.Join(lines, "\n") + "\n"
	if err != nil || !strings.Contains(text, "-----BEGIN ") {
		return nil, fmt.Errorf("%s: %s is not a PEM file: convert DER or PKCS #12 with openssl first", flag, path)
	}
	return []byte(text), nil
}

// paceFlag is the value of --pace.
type paceFlag node.Pace

func (p *paceFlag) String() string { return strings.ToLower(node.Pace(*p).String()) }
func (p *paceFlag) Type() string   { return "pace" }

func (p *paceFlag) Set(value string) error {
	for _, pace := range []node.Pace{node.LAN, node.Fast, node.WAN} {
		if strings.EqualFold(value, pace.String()) {
			*p = paceFlag(pace)
			return nil
		}
	}
	return errors.New("use lan, fast or wan")
}
