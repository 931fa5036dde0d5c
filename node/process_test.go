//go:build unix

package node_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// process is one testnode. Any number of commands can be under way at once.
type process struct {
	args []string
	bin  string
	t    testing.TB

	mu      sync.Mutex // guards what follows
	cmd     *exec.Cmd
	in      io.WriteCloser
	ended   chan struct{} // closed when the process of cmd has been read to its end
	killed  bool          // it is to end
	waiting map[string]chan string
	count   int
}

func (p *process) start(t testing.TB) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cmd = exec.Command(p.bin, p.args...)
	p.cmd.Stderr = os.Stderr // why it does not start
	var err error
	p.in, err = p.cmd.StdinPipe()
	require.NoError(t, err)
	out, err := p.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, p.cmd.Start())
	ended, waiting := make(chan struct{}), map[string]chan string{}
	p.ended, p.waiting, p.killed = ended, waiting, false
	go func() { // kill waits for it
		for lines := bufio.NewScanner(out); lines.Scan(); {
			tag, answer, _ := strings.Cut(lines.Text(), " ")
			p.mu.Lock()
			if to := waiting[tag]; to != nil {
				to <- strings.TrimSpace(answer)
				delete(waiting, tag)
			}
			p.mu.Unlock()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.killed {
			p.t.Errorf("%s has ended by itself", p.args[0])
		}
		for tag, to := range waiting {
			to <- "unknown"
			delete(waiting, tag)
		}
		close(ended) // under the lock: who asks after this would wait for ever
	}()
}

// kill is kill -9: whoever waits for an answer gets none.
func (p *process) kill() {
	p.mu.Lock()
	cmd, ended := p.cmd, p.ended
	p.killed = true
	p.mu.Unlock()
	_ = cmd.Process.Kill()
	<-ended
	_ = cmd.Wait()
}

// ask sends one command. Without an answer nobody knows: the process was killed. One
// that is silent although every command has its end has to show where it stands.
func (p *process) ask(format string, args ...any) string {
	answer := make(chan string, 1)
	p.mu.Lock()
	p.count++
	tag := fmt.Sprint("@", p.count)
	select {
	case <-p.ended:
		p.mu.Unlock()
		return "fail: nobody reads"
	default:
	}
	p.waiting[tag] = answer
	if _, err := fmt.Fprintf(p.in, tag+" "+format+"\n", args...); err != nil {
		delete(p.waiting, tag)
		answer <- "fail: nobody reads"
	}
	cmd := p.cmd
	p.mu.Unlock()
	silent := time.AfterFunc(silence, func() {
		p.t.Errorf("%s does not answer %q", p.args[0], fmt.Sprintf(format, args...))
		_ = cmd.Process.Signal(syscall.SIGQUIT)
	})
	defer silent.Stop()
	return <-answer
}

// silence is longer than a start and a few commands that wait for each other may take.
const silence = 5 * time.Minute

func (p *process) signal(t *testing.T, s syscall.Signal) {
	require.NoError(t, p.cmd.Process.Signal(s))
}

func processes(t testing.TB, n int) []*process {
	bin := filepath.Join(t.TempDir(), "testnode")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", bin, "../internal/test/kit/testnode").CombinedOutput()
	require.NoError(t, err, "%s", out)
	at := addrs(t, n)
	all := make([]*process, n)
	for i := range all {
		own := append([]string{fmt.Sprint("n", i), t.TempDir(), at[i]}, append(at[:i:i], at[i+1:]...)...)
		all[i] = &process{t: t, bin: bin, args: own}
		all[i].start(t)
	}
	t.Cleanup(func() {
		for _, p := range all {
			p.kill()
		}
	})
	return all
}

func token(t testing.TB, answer string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(strings.TrimPrefix(answer, "ok "), 10, 64)
	require.NoError(t, err, answer)
	return n
}

func TestAStoppedHolderDoesNotBelieveWhenItWakesUp(t *testing.T) {
	testsize.Large(t)
	t.Parallel() // it waits most of the time
	all := processes(t, 3)
	first := token(t, all[0].ask("lock m"))
	require.Equal(t, "yes", all[0].ask("believe"))
	all[0].signal(t, syscall.SIGSTOP)
	next := make(chan string, 1)
	go func() {
		next <- all[1].ask("lock m") // the session has 3.3 s
	}()
	require.Equal(t, first+1, token(t, <-next))
	all[0].signal(t, syscall.SIGCONT)
	require.Equal(t, "no", all[0].ask("believe"), "it slept longer than its lease")
	require.Equal(t, "ok", all[0].ask("unlock"))
	require.Equal(t, "yes", all[1].ask("believe"), "the late unlock frees nobody")
	require.Equal(t, "ok", all[1].ask("unlock"))
}
