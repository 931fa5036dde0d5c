//go:build linux

package cluster

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// namespace is an unnamed network namespace. An idle child process holds it open, so the kernel removes
// it however the test ends.
type namespace struct{ holder *proc.Process }

func newNamespace() (namespace, error) {
	cmd := exec.Command("sleep", "infinity")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	holder, err := proc.Launch(cmd)
	if err != nil {
		return namespace{}, fmt.Errorf("create a network namespace: %w; run the test as root", err)
	}
	return namespace{holder}, nil
}

// command returns a command that runs in the namespace.
func (ns namespace) command(args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--net", "--target", strconv.Itoa(ns.holder.Cmd.Process.Pid), "--"}, args...)...)
}

// run runs command lines in the namespace, without a shell.
func (ns namespace) run(lines ...string) error {
	for _, line := range lines {
		if out, err := ns.command(strings.Fields(line)...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, out)
		}
	}
	return nil
}

func (ns namespace) close() { ns.holder.Kill() }

// network is a namespace for each host, joined by a bridge in one more. No link leads out of it.
type network struct {
	bridge namespace
	hosts  []namespace
}

// addresses returns the IP addresses of hosts, from the range that RFC 5737 reserves for documentation.
func addresses(hosts ...int) (addrs []string) {
	for _, i := range hosts {
		addrs = append(addrs, fmt.Sprint("192.0.2.", i+1))
	}
	return addrs
}

func newNetwork(hosts int) (*network, error) {
	for _, program := range []string{"ip", "nft", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("%w; install iproute2, nftables and util-linux", err)
		}
	}
	bridge, err := newNamespace()
	if err != nil {
		return nil, err
	}
	n := &network{bridge: bridge}
	err = bridge.run("ip link add br0 up type bridge")
	for err == nil && len(n.hosts) < hosts {
		err = n.addHost()
	}
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *network) addHost() error {
	host, err := newNamespace()
	if err != nil {
		return err
	}
	i := len(n.hosts)
	n.hosts = append(n.hosts, host)
	err = n.bridge.run(
		fmt.Sprintf("ip link add v%d type veth peer name eth0 netns %d", i, host.holder.Cmd.Process.Pid),
		fmt.Sprintf("ip link set v%d master br0 up", i),
	)
	if err != nil {
		return err
	}
	return host.run(
		"ip address add "+addresses(i)[0]+"/24 dev eth0",
		"ip link set eth0 up",
		"ip link set lo up",
		"nft add table inet faults",
		"nft add chain inet faults in { type filter hook input priority 0 ; }",
	)
}

// drop loses a percentage of the packets from some hosts to others, until heal.
func (n *network) drop(from, to []int, percent int) (err error) {
	rule := fmt.Sprintf("nft add rule inet faults in ip saddr { %s } numgen random mod 100 <= %d drop", strings.Join(addresses(from...), ", "), percent-1)
	for _, i := range to {
		err = errors.Join(err, n.hosts[i].run(rule))
	}
	return err
}

// split cuts the links between two groups of hosts in both directions, until heal.
func (n *network) split(a, b []int) error { return errors.Join(n.drop(a, b, 100), n.drop(b, a, 100)) }

func (n *network) heal() (err error) {
	for _, host := range n.hosts {
		err = errors.Join(err, host.run("nft flush chain inet faults in"))
	}
	return err
}

func (n *network) close() {
	for _, host := range n.hosts {
		host.close()
	}
	n.bridge.close()
}
