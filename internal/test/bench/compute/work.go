package main

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// task is a payload.
type task struct {
	Number int
	Length time.Duration
}

// lengths has the workloads. The length of each task is drawn from the list.
var lengths = map[string][]time.Duration{
	"1ms":   {time.Millisecond},
	"100ms": {100 * time.Millisecond},
	"mixed": append(slices.Repeat([]time.Duration{time.Millisecond}, 7), 10*time.Millisecond, 10*time.Millisecond, 100*time.Millisecond),
}

// tasksOf returns tasks whose lengths add up to total. They are the same in every process and run.
func tasksOf(workload string, total time.Duration) (all []task) {
	random, choices := rand.New(rand.NewPCG(1, 1)), lengths[workload]
	for total > 0 {
		t := task{len(all), choices[random.IntN(len(choices))]}
		all, total = append(all, t), total-t.Length
	}
	return all
}

// shareOf divides the tasks evenly among the processes, and returns those of one.
func shareOf(all []task, process int) (share []task) {
	sums := make([]time.Duration, processes)
	for _, t := range all {
		least := slices.Index(sums, slices.Min(sums))
		sums[least] += t.Length
		if least == process {
			share = append(share, t)
		}
	}
	return share
}

// processor does a task's work, which advances only while the goroutine has a P.
type processor struct {
	StepsPerMillisecond int64 // 0 simulates the work
}

func (p processor) compute(length time.Duration) {
	if p.StepsPerMillisecond > 0 {
		spin(p.StepsPerMillisecond * int64(length) / int64(time.Millisecond))
		return
	}
	for left := syscall.NsecToTimespec(int64(length)); nap(&left); {
	}
}

// nap holds a P without using the CPU, and reports whether it was interrupted. The runtime is not told
// of a raw system call, so it takes the sleeping goroutine for a running one, and preempts it like one.
//
//go:noinline
func nap(left *syscall.Timespec) bool {
	_, _, errno := syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(left)), uintptr(unsafe.Pointer(left)), 0)
	return errno == syscall.EINTR
}

var sink atomic.Uint64

//go:noinline
func spin(steps int64) {
	x := uint64(1)
	for range steps {
		x = x*6364136223846793005 + 1
	}
	sink.Store(x)
}

// calibrate returns a processor that really computes.
func calibrate() (p processor) {
	const steps = 5_000_000
	for range 10 {
		began := time.Now()
		spin(steps)
		p.StepsPerMillisecond = max(p.StepsPerMillisecond, steps*int64(time.Millisecond)/int64(time.Since(began)))
	}
	return p
}
