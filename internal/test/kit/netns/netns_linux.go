package netns

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// childEnv holds the name of the test that a re-executed test binary runs in its namespace.
const childEnv = "CLATTER_NETNS_TEST"

// Run runs f in a new network namespace whose only interface is loopback, with [Addr] as
// a second address and with multicast enabled. It skips the test if the process may not
// create a namespace.
//
// A namespace belongs to a thread and goroutines move between threads, so Run executes the
// test binary again for this one test. Call it as the only statement of the test.
func Run(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	if os.Getenv(childEnv) != t.Name() {
		reexec(t)
		return
	}
	switch err := configure(); {
	case errors.Is(err, os.ErrPermission): // AppArmor can deny capabilities in a user namespace
		t.Skipf("%s, which cannot be configured here: %v", skipReason, err)
	case err != nil:
		t.Fatalf("configure the network namespace: %v", err)
	}
	f(t)
}

// reexec runs the test in a child process and reports the child's result as its own.
func reexec(t *testing.T) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatalf("find the test binary: %v", err)
	}

	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), self, childArgs(t)...)
	cmd.Env = append(os.Environ(), childEnv+"="+t.Name())
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if uid := os.Geteuid(); uid != 0 { // others get the capability in a user namespace
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}

	if err := cmd.Start(); err != nil {
		t.Skipf("%s, which cannot be created here: %v", skipReason, err)
	}
	err = cmd.Wait()

	reported := func(result string) bool { return strings.Contains(out.String(), "--- "+result+": "+t.Name()+" (") }
	// Indented, so that tools do not read the child's result lines as those of this process.
	log := "| " + strings.ReplaceAll(strings.TrimSpace(out.String()), "\n", "\n| ")
	switch {
	case err != nil:
		t.Fatalf("in the network namespace: %v\n%s", err, log)
	case reported("SKIP"):
		t.Skipf("skipped in the network namespace:\n%s", log)
	case !reported("PASS"):
		t.Fatalf("the test did not run in the network namespace:\n%s", log)
	}
	t.Logf("in the network namespace:\n%s", log)
}

// childArgs selects the running test and passes on the flags that apply to it.
func childArgs(t *testing.T) []string {
	levels := strings.Split(t.Name(), "/")
	for i, name := range levels {
		levels[i] = "^" + regexp.QuoteMeta(name) + "$"
	}
	args := []string{"-test.v", "-test.run=" + strings.Join(levels, "/")}
	if deadline, ok := t.Deadline(); ok {
		// The child times out first, so that its stacks are in the report.
		args = append(args, fmt.Sprint("-test.timeout=", max(time.Until(deadline)*9/10, time.Second)))
	}
	for _, name := range []string{"test.short", "test.gocoverdir"} {
		if f := flag.Lookup(name); f != nil && f.Value.String() != f.DefValue {
			args = append(args, "-"+name+"="+f.Value.String())
		}
	}
	return args
}

// configure does what these commands do, without depending on iproute2:
//
//	ip link set lo up multicast on
//	ip address add 192.0.2.1/32 dev lo
//	ip route add 224.0.0.0/4 dev lo
func configure() error {
	all, err := net.Interfaces()
	if err != nil {
		return err
	}

	// Every interface of a new namespace is down. This keeps a stray childEnv from
	// reconfiguring the host's network.
	if i := slices.IndexFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }); i >= 0 {
		return fmt.Errorf("interface %s is up, so the namespace is not new: unset %s", all[i].Name, childEnv)
	}

	lo, err := net.InterfaceByName("lo")
	if err != nil {
		return err
	}
	const flags = syscall.IFF_UP | syscall.IFF_MULTICAST
	if err := request(syscall.RTM_SETLINK, syscall.IfInfomsg{Index: int32(lo.Index), Flags: flags, Change: flags}); err != nil {
		return fmt.Errorf("bring lo up: %w", err)
	}

	address := syscall.IfAddrmsg{Family: syscall.AF_INET, Prefixlen: 32, Index: uint32(lo.Index)}
	if err := request(syscall.RTM_NEWADDR, address, attribute{syscall.IFA_LOCAL, Addr.As4()}); err != nil {
		return fmt.Errorf("add the address %v: %w", Addr, err)
	}

	route := syscall.RtMsg{
		Family: syscall.AF_INET, Dst_len: 4, Table: syscall.RT_TABLE_MAIN,
		Protocol: syscall.RTPROT_BOOT, Scope: syscall.RT_SCOPE_LINK, Type: syscall.RTN_UNICAST,
	}
	device := attribute{kind: syscall.RTA_OIF}
	binary.NativeEndian.PutUint32(device.value[:], uint32(lo.Index))
	if err := request(syscall.RTM_NEWROUTE, route, attribute{syscall.RTA_DST, [4]byte{224}}, device); err != nil {
		return fmt.Errorf("add the multicast route: %w", err)
	}
	return nil
}

// attribute is a netlink attribute with a value of four bytes.
type attribute struct {
	kind  uint16
	value [4]byte
}

// request sends one rtnetlink(7) message and waits for its acknowledgement.
func request[M syscall.IfInfomsg | syscall.IfAddrmsg | syscall.RtMsg](kind uint16, message M, attributes ...attribute) error {
	order := binary.NativeEndian
	body, err := binary.Append(nil, order, message)
	if err != nil {
		return err
	}
	for _, a := range attributes {
		body = order.AppendUint16(body, uint16(syscall.SizeofRtAttr+len(a.value)))
		body = append(order.AppendUint16(body, a.kind), a.value[:]...)
	}

	header, err := binary.Append(nil, order, syscall.NlMsghdr{
		Len: uint32(syscall.SizeofNlMsghdr + len(body)), Type: kind,
		Flags: syscall.NLM_F_REQUEST | syscall.NLM_F_ACK | syscall.NLM_F_CREATE,
	})
	if err != nil {
		return err
	}

	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_RAW|syscall.SOCK_CLOEXEC, syscall.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer func() { _ = syscall.Close(fd) }()
	if err := syscall.Sendto(fd, append(header, body...), 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}); err != nil {
		return err
	}

	ack := make([]byte, os.Getpagesize())
	n, _, err := syscall.Recvfrom(fd, ack, 0)
	if err != nil {
		return err
	}
	// The header is followed by an int32, which is 0 or a negated errno.
	if n < syscall.SizeofNlMsghdr+4 {
		return fmt.Errorf("netlink acknowledgement of %d bytes", n)
	}
	if code := int32(order.Uint32(ack[syscall.SizeofNlMsghdr:])); code != 0 {
		return syscall.Errno(-code)
	}
	return nil
}
