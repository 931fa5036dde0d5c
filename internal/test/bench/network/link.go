package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	narrowRate  = 1_250_000              // bytes a second in each direction, which is 10 Mbit/s
	narrowQueue = 100 * time.Millisecond // a packet that would wait longer is dropped

	// The link sleeps at least minSleep, so that it moves packets in batches and leaves the processors to the hosts.
	minSleep = 100 * time.Microsecond
	maxSleep = 100 * time.Millisecond
)

func hostIP(host int) string { return fmt.Sprint("192.0.2.", host+1) }

// enterNamespace moves the calling thread, which must be locked, into a new network namespace. It returns the
// TUN device through which all of that host's packets pass.
func enterNamespace(host int) (device int, err error) {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return 0, fmt.Errorf("make a network namespace, which needs root: %w", err)
	}
	device, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := configure(device, host); err != nil {
		_ = unix.Close(device)
		return 0, err
	}
	return device, nil
}

func configure(device, host int) error {
	request, err := unix.NewIfreq("eth0")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(device, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("make a TUN device: %w", err)
	}

	// Cubic is the default of most distributions.
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(`link set lo up
link set eth0 up txqueuelen 10000
address add %s/32 dev eth0
route add 192.0.2.0/24 dev eth0 congctl cubic
`, hostIP(host)))
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("configure the TUN device with ip: %w: %s", err, out)
	}
	return nil
}

// link carries the packets between the hosts. It stands in for netem, which not every kernel has.
type link struct {
	devices []int         // by host
	delay   time.Duration // one way

	// These apply to the host without a replica.
	narrow, cut atomic.Bool

	// Only run uses the rest.
	up, down bottleneck
	flying   []packet // in the order of arrival
}

type packet struct {
	arrives time.Time
	to      int
	data    []byte
}

// run returns when ctx ends. It needs a goroutine of its own, whose thread ends with it.
func (k *link) run(ctx context.Context) {
	// Without a higher priority the link works too, but its delay grows with the load of the hosts.
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -10)

	var polls []unix.PollFd
	for _, device := range k.devices {
		polls = append(polls, unix.PollFd{Fd: int32(device), Events: unix.POLLIN})
	}

	buf := make([]byte, 2048)
	for ctx.Err() == nil {
		// Go's timers are too coarse for a delay of 1 ms. After an interruption the loop polls again.
		timeout := unix.NsecToTimespec(int64(k.deliver()))
		_, _ = unix.Ppoll(polls, &timeout, nil)

		for from, poll := range polls {
			for i := 0; i < 256 && poll.Revents != 0; i++ {
				n, err := unix.Read(int(poll.Fd), buf)
				if err != nil {
					break
				}
				k.send(from, buf[:n])
			}
		}
	}
}

func (k *link) closeDevices() {
	for _, device := range k.devices {
		_ = unix.Close(device)
	}
}

// send puts an IPv4 packet on its way, or drops it.
func (k *link) send(from int, data []byte) {
	const headerSize = 20 // its last byte is the last of the destination
	if len(data) < headerSize || data[0]>>4 != 4 {
		return
	}
	to := int(data[headerSize-1]) - 1
	if to < 0 || to >= hosts {
		return
	}

	leaves, passes := time.Now(), true
	switch {
	case from != noReplica && to != noReplica:
	case k.cut.Load():
		passes = false
	case k.narrow.Load() && from == noReplica:
		leaves, passes = k.up.pass(len(data))
	case k.narrow.Load():
		leaves, passes = k.down.pass(len(data))
	}
	if !passes {
		return
	}

	p := packet{leaves.Add(k.delay), to, bytes.Clone(data)}
	at := sort.Search(len(k.flying), func(i int) bool { return k.flying[i].arrives.After(p.arrives) })
	k.flying = slices.Insert(k.flying, at, p)
}

// deliver writes the packets that are due, and returns how long the link may sleep.
func (k *link) deliver() time.Duration {
	for ; len(k.flying) > 0; k.flying = k.flying[1:] {
		p := k.flying[0]
		if left := time.Until(p.arrives); left > 0 {
			return min(max(left, minSleep), maxSleep)
		}
		_, _ = unix.Write(k.devices[p.to], p.data) // a failure is a lost packet
	}
	return maxSleep
}

// bottleneck is one direction of a narrow link.
type bottleneck struct {
	free time.Time // when its queue will be empty
}

func (b *bottleneck) pass(size int) (leaves time.Time, passes bool) {
	now := time.Now()
	if b.free.Before(now) {
		b.free = now
	}
	if b.free.Sub(now) > narrowQueue {
		return time.Time{}, false
	}
	b.free = b.free.Add(time.Duration(size) * time.Second / narrowRate)
	return b.free, true
}
