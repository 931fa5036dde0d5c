package node_test

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/test/kit/turns"
	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkStolenSleepers is volatile tasks that wait for 1 ms, all submitted on one node, which works
// on them alone, or with two others that are idle until then: three times the rate of one would be
// 100 %, and 85 % is the least that it may be.
//
// The tasks wait for the kernel, as they would for a server, or for a timer of Go. That is no
// millisecond here: an idle process waits for its next timer in whole milliseconds, and begins anew
// after each packet, so that tasks get longer by being stolen. ms-nap says how long they were, and
// %-busy how much of their time the workers of the three had one.
func BenchmarkStolenSleepers(b *testing.B) {
	for _, workers := range []int{4, 16} {
		b.Run(fmt.Sprintf("kernel/workers=%d", workers), func(b *testing.B) { sleepers(b, workers, alarms(b, 3*workers)) })
		b.Run(fmt.Sprintf("go/workers=%d", workers), func(b *testing.B) { sleepers(b, workers, func() { <-time.After(time.Millisecond) }) })
	}
}

func sleepers(b *testing.B, workers int, nap func()) {
	nodes, tasks := cluster(b), 300*workers
	var slept [4]atomic.Int64 // by how many nodes
	way := func(name string, n int) turns.Way {
		queues := open(b, nodes[:n], name, workqueue.Config{Mode: workqueue.Volatile})
		return crowd(b, name, queues[0], queues, workers, tasks, func() {
			began := time.Now()
			nap()
			slept[n].Add(int64(time.Since(began)))
		})
	}
	took := turns.Take(b, tasks, way("three", 3), way("one", 1))
	mean := func(n int) float64 { return float64(slept[n].Load()) / float64(b.N*tasks) }
	b.ReportMetric(100*took[1].Median()/took[0].Median()/3, "%-of-three")
	b.ReportMetric(100*mean(3)/took[0].Median()/float64(3*workers), "%-busy")
	b.ReportMetric(mean(1)/1e6, "ms-nap-one")
	b.ReportMetric(mean(3)/1e6, "ms-nap-three")
}

// alarms returns a function that waits for a millisecond of the kernel's, for n callers at once.
func alarms(b *testing.B, n int) func() {
	type alarm struct {
		fd   int // File.Fd may make it blocking
		file *os.File
	}
	free := make(chan alarm, n)
	for range n {
		fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
		require.NoError(b, err)
		a := alarm{fd, os.NewFile(uintptr(fd), "alarm")}
		b.Cleanup(func() { require.NoError(b, a.file.Close()) })
		free <- a
	}
	return func() {
		a := <-free
		defer func() { free <- a }()
		err := unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(time.Millisecond))}, nil)
		if err == nil {
			_, err = a.file.Read(make([]byte, 8))
		}
		if err != nil {
			b.Error(err)
		}
	}
}
