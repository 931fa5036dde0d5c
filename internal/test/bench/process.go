package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// This program starts copies of itself. roleVariable says what a copy does, and its one argument is
// its configuration as JSON.
const (
	roleVariable = "PEERBENCH_ROLE"
	roleJob      = "job"
	roleApp      = "app"
)

func runChild(ctx context.Context, role string) error {
	switch role {
	case roleJob:
		return withArgument(ctx, runJob)
	case roleApp:
		return withArgument(ctx, serveApp)
	}
	return fmt.Errorf("%s is set to the unknown role %q: unset it", roleVariable, role)
}

func withArgument[T any](ctx context.Context, run func(context.Context, T) error) error {
	var arg T
	if err := json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &arg); err != nil {
		return fmt.Errorf("read the argument of a child process: %w", err)
	}
	return run(ctx, arg)
}

func childCommand[T any](ctx context.Context, role string, arg T) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(arg)
	if err != nil {
		return nil, err
	}
	cmd := command(ctx, self, string(encoded))
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	return cmd, nil
}

// command returns a command that dies with this process.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// process is a running server or application process.
type process struct {
	cmd  *exec.Cmd
	log  string // file with its output
	done chan struct{}
}

func startProcess(cmd *exec.Cmd, dir string) (*process, error) {
	out, err := os.CreateTemp(dir, "output")
	if err != nil {
		return nil, err
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, out, out
	if err := errors.Join(cmd.Start(), out.Close()); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, log: out.Name(), done: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // servers end by being killed
		close(p.done)
	}()
	return p, nil
}

// kill sends SIGKILL, unless the command has another way to cancel, and waits.
func (p *process) kill() {
	select {
	case <-p.done:
	default:
		_ = p.cmd.Cancel() // it may have ended just now
		<-p.done
	}
}

// failure returns the end of the server's output if it has exited by itself.
func (p *process) failure() error {
	select {
	case <-p.done:
		if p.cmd.ProcessState.Exited() {
			out, err := os.ReadFile(p.log)
			return errors.Join(fmt.Errorf("%s: %v: %s", p.cmd.Path, p.cmd.ProcessState, out[max(0, len(out)-1000):]), err)
		}
	default:
	}
	return nil
}

// cpu returns the CPU time that the server has used, or 0 if it has ended.
func (p *process) cpu() (used time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	_, after, _ := strings.Cut(string(stat), ") ")
	if fields := strings.Fields(after); len(fields) > 12 {
		for _, field := range fields[11:13] { // utime and stime
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return used
}

// processes is embedded in clusters.
type processes struct {
	all      []*process
	cleanups []func() error // run when all have ended
}

func (ps *processes) launch(cmd *exec.Cmd, dir string) error {
	p, err := startProcess(cmd, dir)
	if err == nil {
		ps.all = append(ps.all, p)
	}
	return err
}

func (ps *processes) running() []*process { return ps.all }

// stop ends the clients before their servers.
func (ps *processes) stop() (err error) {
	for _, p := range slices.Backward(ps.all) {
		p.kill()
	}
	for _, cleanup := range ps.cleanups {
		err = errors.Join(err, cleanup())
	}
	return err
}

// cpuTime returns the CPU time that this process and the servers have used.
func cpuTime(servers []*process) time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for bad arguments
	used := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	for _, p := range servers {
		used += p.cpu()
	}
	return used
}

// freeAddresses returns loopback addresses that were free for both TCP and UDP.
func freeAddresses(n int) (addresses []string, err error) {
	for len(addresses) < n {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = tcp.Close() }() // held until the end, so that the ports differ
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil && udp.Close() == nil {
			addresses = append(addresses, tcp.Addr().String())
		}
	}
	return addresses, nil
}

// program is something that must be installed.
type program struct {
	path   string // a name in PATH, or a pattern for an absolute path
	debian string // the package that has it
}

var (
	redisServer  = program{"redis-server", "redis-server"}
	java         = program{"java", "zookeeper"}
	zooKeeperJar = program{"/usr/share/java/zookeeper.jar", "zookeeper"}
	pgBouncer    = program{"/usr/sbin/pgbouncer", "pgbouncer"}
	postgreSQL   = program{"/usr/lib/postgresql/*/bin/initdb", "postgresql"}
)

func (p program) installed() bool {
	if filepath.IsAbs(p.path) {
		found, _ := filepath.Glob(p.path) // the patterns are valid
		return len(found) > 0
	}
	_, err := exec.LookPath(p.path)
	return err == nil
}

func checkPrograms(needs []program, alternative string) (err error) {
	for _, p := range needs {
		if !p.installed() {
			err = errors.Join(err, fmt.Errorf("%s is missing: run 'apt-get install %s', or %s", p.path, p.debian, alternative))
		}
	}
	return err
}
