//go:build amd64 || arm64

package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport"
)

// refusedCall is a system call that fails with errno if its arguments, from the second on, begin with args.
type refusedCall struct {
	number uint32
	args   []uint32
	errno  unix.Errno
}

// inSandbox runs a test in a child process whose seccomp filter refuses a call.
func inSandbox(t *testing.T, call refusedCall, test func()) {
	const childEnv = "CLATTER_SANDBOX_TEST"
	if os.Getenv(childEnv) != t.Name() {
		t.Parallel()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), childEnv+"="+t.Name())
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}

	var filter []unix.SockFilter
	offsets, values := []uint32{0, 24, 32}, append([]uint32{call.number}, call.args...) // in struct seccomp_data
	for i, value := range values {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offsets[i]},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: uint8(2*(len(values)-i) - 1)})
	}
	filter = append(filter,
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(call.errno)},
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})

	runtime.LockOSThread()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	require.NoError(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	runtime.UnlockOSThread()
	require.Zero(t, errno)

	test()
}

func TestNodesServeWhereAnOptionalSystemCallIsRefused(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	option := func(args ...uint32) refusedCall { return refusedCall{unix.SYS_SETSOCKOPT, args, unix.EOPNOTSUPP} }

	for name, c := range map[string]struct {
		call        refusedCall
		plainSocket bool
	}{
		"fragments":    {option(unix.IPPROTO_IP, unix.IP_MTU_DISCOVER), true},
		"ECN":          {option(unix.IPPROTO_IP, unix.IP_RECVTOS), true},
		"buffer":       {option(unix.SOL_SOCKET, unix.SO_RCVBUF), false},
		"segmentation": {option(unix.IPPROTO_UDP), false},
		"fallocate":    {refusedCall{number: unix.SYS_FALLOCATE, errno: unix.EPERM}, false},
		"statx":        {refusedCall{number: unix.SYS_STATX, errno: unix.EPERM}, false},
		"fadvise":      {refusedCall{number: unix.SYS_FADVISE64, errno: unix.EPERM}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inSandbox(t, c.call, func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				var log logtest.Buffer
				cfg := node.Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", Expect: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))}

				for start := range 2 { // the second one reads the log
					voter := startNode(t, cfg)
					require.NoError(t, voter.Ready(ctx))
					other := startNode(t, node.Config{Listen: "127.0.0.1:0", Join: []string{voter.Addr()}, NonVoter: true, Logger: quiet()})
					_, err := other.KV("").Put(ctx, fmt.Sprint(start), make([]byte, 100_000))
					require.NoError(t, err)
					_, err = other.KV("").Get(ctx, "0")
					require.NoError(t, err)

					require.NoError(t, other.Close())
					require.NoError(t, voter.Close())
				}
				require.Equal(t, c.plainSocket, log.Count("refuses a socket option") > 0)
			})
		})
	}
}

// A node opens a second socket to find out who is behind a load balancer.
func TestASeedIsLocatedWhereASocketOptionIsRefused(t *testing.T) {
	testsize.Large(t)
	inSandbox(t, refusedCall{unix.SYS_SETSOCKOPT, []uint32{unix.IPPROTO_IP, unix.IP_MTU_DISCOVER}, unix.EOPNOTSUPP}, func() {
		open := func() (net.PacketConn, error) {
			return new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
		}
		start := func(name string) *transport.Transport {
			conn, err := open()
			require.NoError(t, err)
			wire, err := transport.New(transport.Config{
				Name: name, Boot: 1, Cluster: "test", Conn: conn, NewConn: open, Logger: quiet(),
				Advertise: netip.MustParseAddrPort(conn.LocalAddr().String()), Secrets: [][]byte{[]byte("a secret of the tests")},
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = wire.Close() })
			return wire
		}

		_, err := start("a").Locate(t.Context(), start("b").Self().Addr)
		require.NoError(t, err)
	})
}

func TestAFullDiskIsNotTakenForARefusedFallocate(t *testing.T) {
	testsize.Large(t)
	inSandbox(t, refusedCall{number: unix.SYS_FALLOCATE, errno: unix.ENOSPC}, func() {
		f, err := vfs.OS().Create(filepath.Join(t.TempDir(), "segment"))
		require.NoError(t, err)
		require.True(t, vfs.IsFull(f.Preallocate(4096)))
		require.NoError(t, f.Close())
	})
}
