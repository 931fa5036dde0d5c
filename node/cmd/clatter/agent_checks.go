package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/node"
)

// checkAgentStart refuses settings that are valid for a node, but would not put it into the cluster
// that the user means.
func (a *app) checkAgentStart(cfg *node.Config, bootstraps bool) error {
	if len(cfg.Join) > 0 && (cfg.Expect == 0 || cfg.NonVoter) { // no cluster has a secret that it would generate
		return checkSecretFile(cfg.SecretFile)
	}
	if bootstraps && cfg.Expect == 0 && !cfg.FoundAlone && a.given("addr") &&
		!slices.ContainsFunc(a.seeds(), func(seed string) bool { return isOwnAddr(seed, cfg) }) {
		return usageErrorf("CLATTER_ADDR names a cluster, but an agent without --join would bootstrap a second one: " +
			`add --join "$CLATTER_ADDR" to join it, or --expect 1 for a new cluster`)
	}
	return nil
}

// isOwnAddr reports whether seed is certain to lead to the agent itself.
func isOwnAddr(seed string, cfg *node.Config) bool {
	if seed == cfg.Listen || seed == cfg.Advertise {
		return true
	}
	host, port, err := address.HostPort(seed)
	_, ownPort, ownErr := address.HostPort(cfg.Listen)
	ip, _ := netip.ParseAddr(host) // a name gives the zero address
	return err == nil && ownErr == nil && port == ownPort && (ip.IsLoopback() || strings.EqualFold(host, "localhost"))
}

// holdsCluster reports whether a data directory has the state of a member.
func holdsCluster(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "consensus", "identity"))
	return dir != "" && !errors.Is(err, os.ErrNotExist)
}

var dirOwner = regexp.MustCompile(` belongs to (\S+) and Name is `)

// agentStartError rewrites an error of node.Start in terms of flags.
func agentStartError(err error, cfg *node.Config) error {
	if owner := dirOwner.FindStringSubmatch(err.Error()); owner != nil && errors.Is(err, node.ErrNameTaken) {
		return withExit(exitConflict, fmt.Errorf(
			"data directory %s belongs to node %s: use --name %[2]s, or another --dir for %s",
			cfg.Dir, owner[1], cfg.Name))
	}
	return configError(err, "--join")
}
