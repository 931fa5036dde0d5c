//go:build unix

package supervise

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	everyone   = -1  // as order.Reached
	maxSignals = 256 // that wait to be passed on

	// witnessPatience limits the wait for a witness, and the age of what it reports.
	witnessPatience = time.Second
)

var passedOn = []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}

// interruptIgnored is read before main installs its handler.
var interruptIgnored = signal.Ignored(syscall.SIGINT)

// KeepIgnored ignores SIGINT again if this process was started that way, as a script's background job is.
func KeepIgnored() {
	if interruptIgnored {
		signal.Ignore(syscall.SIGINT)
	}
}

// Notify relays to c the signals that are passed on to a program. Ignored signals stay ignored, as
// under nohup.
func Notify(c chan<- os.Signal) {
	for _, s := range passedOn {
		if !signal.Ignored(s) {
			signal.Notify(c, s)
		}
	}
}

// witnesses find out who else got a signal, which the signal itself does not say. The keyboard and
// "kill %1" signal a process group, and a service manager signals every process.
type witnesses struct {
	group           int      // that the program shares with this process, or 0
	inside, outside *witness // of that group; nil if there is none
}

func startWitnesses(group int) witnesses {
	w := witnesses{group: group, outside: startWitness(0)}
	if group != 0 {
		w.inside = startWitness(group)
	}
	return w
}

func (w witnesses) stop() {
	w.inside.stop()
	w.outside.stop()
}

// annotate sets Reached in each order and sends it on, until done is closed.
func (w witnesses) annotate(signals <-chan order, send func(order), done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case o := <-signals:
			time.Sleep(o.At + spread - clock())
			if w.inside.saw(o) || (w.inside == nil && typed(o.Signal, w.group)) {
				o.Reached = w.group
			}
			if w.outside.saw(o) {
				o.Reached = everyone
			}
			send(o)
		}
	}
}

// typed guesses whether a signal came from the keyboard, on a system without a shell.
func typed(s syscall.Signal, group int) bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer func() { _ = tty.Close() }()
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == group && (s == syscall.SIGINT || s == syscall.SIGQUIT)
}

// witness is an idle shell that prints the number of each signal, and 0 for each line of input. The
// guard cannot do this job: "killall clatter" may reach it without reaching the program.
type witness struct {
	cmd   *exec.Cmd
	input io.Writer
	lines chan order // closed when the shell has ended
	seen  []order    // signals that no order has matched yet
}

// startWitness starts one in a process group, or in a new one for 0. It returns nil if it cannot.
func startWitness(group int) *witness {
	var script strings.Builder
	for _, s := range passedOn {
		fmt.Fprintf(&script, "trap 'hit=1; echo %d' %d; ", s, s)
	}
	// A trap makes read fail, as does the end of the input when this process dies.
	script.WriteString(`while :; do hit=; if read x; then echo 0; elif [ -z "$hit" ]; then exit; fi; done`)

	cmd := &exec.Cmd{
		Path: "/bin/sh", Args: []string{"sh", "-c", script.String(), "signal-witness"}, Env: []string{},
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Pgid: group},
	}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil
	}
	output, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}

	w := &witness{cmd: cmd, input: input, lines: make(chan order, maxSignals)}
	go func() {
		defer close(w.lines)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			number, _ := strconv.Atoi(lines.Text()) // the script prints only numbers
			w.lines <- order{Signal: syscall.Signal(number), At: clock()}
		}
	}()
	w.collect() // its traps are set
	return w
}

// collect reads all signals that the witness has had so far.
func (w *witness) collect() {
	asked := clock()
	_, _ = io.WriteString(w.input, "\n") // if it has died, lines is closed
	for timeout := time.After(witnessPatience); ; {
		select {
		case o, alive := <-w.lines:
			if !alive || (o.Signal == 0 && o.At >= asked) {
				return
			}
			w.seen = append(w.seen, o)
		case <-timeout:
			return
		}
	}
}

// saw reports whether the witness got the signal too. Each that it got counts once.
func (w *witness) saw(o order) bool {
	if w == nil {
		return false
	}
	w.collect()
	w.seen = slices.DeleteFunc(w.seen, func(s order) bool { return s.At < o.At-witnessPatience })
	i := slices.IndexFunc(w.seen, func(s order) bool { return s.Signal == o.Signal })
	if i >= 0 {
		w.seen = slices.Delete(w.seen, i, i+1)
	}
	return i >= 0
}

func (w *witness) stop() {
	if w == nil {
		return
	}
	_ = w.cmd.Process.Kill() // it may have ended
	_ = w.cmd.Wait()
	for open := true; open; {
		_, open = <-w.lines
	}
}
