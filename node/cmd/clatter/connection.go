package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/configtable"
	"github.com/clatter-go/clatter/node/internal/setting"
)

var defaultCluster = configtable.Lookup("cluster").Default

// connection holds the flags that say which cluster to reach, and the credentials for it.
type connection struct {
	addrs              []string
	cluster            string
	secret, secretFile string
	tls                certfile.Paths
	pace               paceFlag
}

func (c *connection) addFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.StringArrayVar(&c.addrs, "addr", nil, "`host:port` of any node, or tcp://host:port of a tunnel to it; several may be separated by commas")
	addTextSetting(flags, &c.cluster, "cluster")
	addTextSetting(flags, &c.secret, "secret")
	addTextSetting(flags, &c.secretFile, "secret-file")
	addTextSetting(flags, &c.tls.CA, "tls-ca")
	addTextSetting(flags, &c.tls.Cert, "tls-cert")
	addTextSetting(flags, &c.tls.Key, "tls-key")
	pace := configtable.Lookup("pace")
	flags.Var(&c.pace, pace.Flag, pace.Help)
	fromEnv(flags, "addr", pace.Flag)
	completeWith(root, pace.Flag, pace.Kind.Choices...)
}

// config returns the settings that a command's node and an agent have in common.
func (c *connection) config() (node.Config, error) {
	tlsConfig, err := c.tls.Load(certfile.Paths{CA: "--tls-ca", Cert: "--tls-cert", Key: "--tls-key"})
	if err != nil {
		return node.Config{}, withExit(exitUsage, err)
	}
	return node.Config{Cluster: c.cluster, Secret: c.secret, SecretFile: c.secretFile, TLS: tlsConfig, Pace: node.Pace(c.pace)}, nil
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
