package proc

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func shell(script string) *exec.Cmd { return exec.Command("sh", "-c", script) }

func TestLineReturnsEveryLineAndThenTheExit(t *testing.T) {
	cmd := shell(`printf o; read word; echo "$word"; echo two; echo why >&2; exit 3`)
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	p := Start(t, cmd)
	require.NoError(t, p.Await("o"))
	_, err = fmt.Fprintln(in, "ne")
	require.NoError(t, err)
	for _, want := range []string{"one", "two"} {
		line, err := p.Line()
		require.NoError(t, err)
		require.Equal(t, want, line)
	}
	_, err = p.Line()
	require.ErrorIs(t, err, ErrExited)
	require.ErrorContains(t, err, "stderr:\nwhy")
	require.NoError(t, p.Await("why"))
	require.ErrorIs(t, p.Await("three"), ErrExited)
	require.EqualError(t, p.Wait(), "exit status 3")
	require.ErrorIs(t, p.Stop(syscall.SIGTERM), os.ErrProcessDone)
}

func TestAProcessOutlivesTheThreadThatAskedForItButNotItsTest(t *testing.T) {
	var p *Process
	t.Run("owner", func(t *testing.T) {
		cmd := exec.Command("cat")
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		thread := make(chan int)
		go func() {
			runtime.LockOSThread() // the thread ends with the goroutine
			p = Start(t, cmd)
			thread <- syscall.Gettid()
		}()
		if id := <-thread; id != os.Getpid() { // the main thread never ends
			require.Eventually(t, func() bool {
				_, err := os.Stat(fmt.Sprint("/proc/self/task/", id))
				return err != nil
			}, Patience, time.Millisecond)
		}
		_, err = fmt.Fprintln(in, "alive")
		require.NoError(t, err)
		require.NoError(t, p.Await("alive"))
	})
	require.True(t, p.Exited())
}

func TestAProcessDiesWithTheTestBinary(t *testing.T) {
	const role = "CLATTER_TEST_PARENT"
	if os.Getenv(role) != "" {
		cmd := exec.Command("sleep", "30")
		cmd.Stdout = os.NewFile(3, "pipe")
		p := Start(t, cmd)
		fmt.Println("started")
		require.NoError(t, p.Wait())
		return
	}
	r, w, err := os.Pipe()
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.ExtraFiles = append(cmd.Environ(), role+"=1"), []*os.File{w}
	parent := Start(t, cmd)
	require.NoError(t, w.Close())
	require.NoError(t, parent.Await("started"))
	parent.Kill()
	require.NoError(t, r.SetReadDeadline(time.Now().Add(20*time.Second)))
	_, err = io.ReadAll(r)
	require.NoError(t, err, "the child still holds its pipe")
	require.NoError(t, r.Close())
}

func TestFreeAddrsSkipsAPortInUse(t *testing.T) {
	taken := FreeAddrs(t, 1)[0]
	l, err := net.Listen("tcp", taken)
	require.NoError(t, err)
	portsTried.Add(-1)
	require.NotContains(t, FreeAddrs(t, 2), taken)
	require.NoError(t, l.Close())
}
