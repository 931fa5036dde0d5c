package supervise

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Notify relays to c the signals that are passed on to a program, as Ctrl-Break.
func Notify(c chan<- os.Signal) { signal.Notify(c, os.Interrupt, syscall.SIGTERM) }

// KeepIgnored does nothing on Windows.
func KeepIgnored() {}

// Guard is not used on Windows.
func Guard(string) error { return errors.ErrUnsupported }

// Run runs the program, and returns when it and its descendants have ended.
func Run(c *Command, _ string) (Result, error) {
	deadline := c.deadline()
	if clock() >= deadline-c.Grace {
		return Result{Stopped: true}, nil
	}
	job, err := newJob()
	if err != nil {
		return Result{}, fmt.Errorf("create a job object: %w", err)
	}
	defer func() { _ = windows.CloseHandle(job) }()
	t := &tree{job: job, exit: make(chan int, 1)}
	if err := t.start(c); err != nil {
		return Result{}, &StartError{err.Error()}
	}
	orders, done := make(chan order), make(chan struct{})
	send := func(o order) {
		select {
		case orders <- o:
		case <-done:
		}
	}
	var relay sync.WaitGroup
	relay.Go(func() { c.relay(deadline, send, t.kill, done) })
	defer relay.Wait()
	defer close(done)
	return watch(t, deadline, c.Grace, orders), nil
}

var began = time.Now()

func clock() time.Duration { return time.Since(began) }

// newJob returns a job whose processes are killed when this process dies.
func newJob() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	if ok, _, err := setJobInformation.Call(
		uintptr(job), windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(limits)), unsafe.Sizeof(*limits),
	); ok == 0 {
		return 0, errors.Join(err, windows.CloseHandle(job))
	}
	return job, nil
}

// LazyProc.Call keeps pointer arguments in place, which the wrappers that take a uintptr do not.
var (
	kernel32            = windows.NewLazySystemDLL("kernel32.dll")
	setJobInformation   = kernel32.NewProc("SetInformationJobObject")
	queryJobInformation = kernel32.NewProc("QueryInformationJobObject")
	resumeProcess       = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")
)

// tree is the processes of a job.
type tree struct {
	job  windows.Handle
	pid  uint32
	exit chan int
}

// start lets the program run only once it is in the job, so that no child escapes.
func (t *tree) start(c *Command) error {
	cmd := &exec.Cmd{
		Path: c.Path, Args: c.Args, Env: c.Env, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED | windows.CREATE_NEW_PROCESS_GROUP},
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	t.pid = uint32(cmd.Process.Pid)
	if err := t.admit(); err != nil {
		return errors.Join(err, cmd.Process.Kill(), cmd.Process.Release())
	}
	go func() {
		_ = cmd.Wait() // the status is in ProcessState
		t.exit <- cmd.ProcessState.ExitCode()
	}()
	return nil
}

func (t *tree) admit() error {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE|windows.PROCESS_SUSPEND_RESUME, false, t.pid)
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(process) }()
	if err := windows.AssignProcessToJobObject(t.job, process); err != nil {
		return err
	}
	if status, _, _ := resumeProcess.Call(uintptr(process)); status != 0 {
		return windows.NTStatus(status)
	}
	return nil
}

func (t *tree) track()        {}
func (t *tree) forward(order) { t.terminate() }
func (t *tree) kill()         { _ = windows.TerminateJobObject(t.job, 1) }

// terminate does nothing to a program without a console, which is killed after the grace period.
func (t *tree) terminate() { _ = windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, t.pid) }

func (t *tree) empty() bool {
	// JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
	var info struct {
		_      [4]int64
		_, _   uint32
		active uint32
		_      uint32
	}
	ok, _, _ := queryJobInformation.Call(uintptr(t.job), windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&info)), unsafe.Sizeof(info), 0)
	if ok == 0 {
		t.kill()
	}
	return info.active == 0
}
