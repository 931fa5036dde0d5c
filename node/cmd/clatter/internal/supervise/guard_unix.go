//go:build unix

package supervise

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

// plan is the first message to the guard. Orders follow it.
type plan struct {
	Path     []byte // bytes, because arguments need not be UTF-8
	Args     [][]byte
	Grace    time.Duration
	Deadline time.Duration
	Group    int // the process group for the program; 0 is a new one
}

// report is a message from the guard: one when the program has started, and one when all has ended.
type report struct {
	Group int // the program's own process group, if it has one
	Done  bool
	Err   string // the program did not start
	Result
}

// Guard is the body of the guard process. arg is the argument that [Run] added.
func Guard(arg string) error {
	fd, err := strconv.Atoi(arg)
	if err != nil || fd <= syscall.Stderr {
		return fmt.Errorf("%q is not the descriptor of a guard", arg)
	}
	syscall.CloseOnExec(fd)
	conn := os.NewFile(uintptr(fd), "guard")
	// A service manager signals every process. The caller passes such signals on.
	KeepIgnored()
	Notify(make(chan os.Signal, 1))
	runtime.LockOSThread() // the parent-death signal follows the thread that started the program

	in, out := json.NewDecoder(conn), json.NewEncoder(conn)
	var p plan
	if err := in.Decode(&p); err != nil {
		return fmt.Errorf("read the command: %w", err)
	}
	if clock() >= p.Deadline-p.Grace {
		return out.Encode(report{Done: true, Stopped: true})
	}
	t, err := newTree()
	if err == nil {
		err = t.start(&p)
	}
	if err != nil {
		return out.Encode(report{Done: true, Err: err.Error()})
	}
	_ = out.Encode(report{Group: t.group}) // if the caller has died, the orders end

	orders := make(chan order)
	go func() { // ends with the process
		defer close(orders)
		for {
			var o order
			if in.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()
	_ = out.Encode(report{Done: true, Result: watch(t, p.Deadline, p.Grace, orders)})
	return nil
}
