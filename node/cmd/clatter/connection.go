package main

import (
	"crypto/tls"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/setting"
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
	flags.StringArrayVar(&c.addrs, "addr", nil, "`host:port` of any node, or tcp://host:port of a tunnel to it; several may be separated by commas")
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
	files := certfile.Paths{CA: c.tlsCA, Cert: c.tlsCert, Key: c.tlsKey}
	return files.Load(certfile.Paths{CA: "--tls-ca", Cert: "--tls-cert", Key: "--tls-key"})
}

// paceFlag is the value of --pace.
type paceFlag node.Pace

func (p *paceFlag) String() string { return strings.ToLower(node.Pace(*p).String()) }
func (p *paceFlag) Type() string   { return "pace" }

func (p *paceFlag) Set(value string) error {
	pace, err := setting.OneOf(value, node.LAN, node.Fast, node.WAN)
	*p = paceFlag(pace)
	return err
}
