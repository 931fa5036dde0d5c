package main

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/node"
)

const tcpScheme = "tcp://"

func hasTCPScheme(seed string) bool {
	return len(seed) >= len(tcpScheme) && strings.EqualFold(seed[:len(tcpScheme)], tcpScheme)
}

// usesTCP reports whether the command connects over TCP: if an address begins with tcp://, or in the
// environment of a node that does.
func (a *app) usesTCP() bool {
	return slices.ContainsFunc(address.Seeds(a.conn.addrs...), hasTCPScheme) ||
		strings.EqualFold(address.Trim(os.Getenv(envPrefix+"TCP")), node.TCPAlways.String())
}

// withoutTCPScheme returns a seed in the form of Join.
func withoutTCPScheme(seed string) string {
	if hasTCPScheme(seed) {
		return cmp.Or(strings.TrimSuffix(seed[len(tcpScheme):], "/"), seed)
	}
	return seed
}

// portAdvice ends the list of what to check when no node answers.
func (a *app) portAdvice() string {
	if a.usesTCP() {
		return "that it accepts TCP (--tcp accept, or Config.TCP)"
	}
	return "that its UDP port is open; through a tunnel, or where UDP is blocked, use --addr tcp://HOST:PORT"
}
