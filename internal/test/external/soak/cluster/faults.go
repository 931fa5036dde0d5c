//go:build linux

package cluster

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// inject causes f, waits for its length and undoes it.
func (c *cluster) inject(ctx context.Context, f fault) error {
	victims, others := f.order[:f.count], f.order[f.count:]
	mortal := without(f.order, 0) // see Survivor

	var err error
	switch f.kind {
	case kill:
		return c.restart(ctx, syscall.SIGKILL, f.length, mortal[:f.count]...)
	case killFour:
		return c.restart(ctx, syscall.SIGKILL, f.length, mortal...)
	case leave:
		return c.restart(ctx, syscall.SIGTERM, f.length, mortal[:f.count]...)
	case siteKill:
		return c.restart(ctx, syscall.SIGKILL, f.length, far)
	case wipe:
		return c.wipe(ctx, f.length, mortal[0])
	case snapshot:
		return c.interruptCatchUp(ctx, f.length, mortal[0])

	case pause:
		err = c.signal(syscall.SIGSTOP, victims...)
		sleep(ctx, f.length)
		return errors.Join(err, c.signal(syscall.SIGCONT, victims...))

	case splitKill:
		err = c.net.split(victims, others)
		sleep(ctx, f.gap)
		return errors.Join(err, c.restart(ctx, syscall.SIGKILL, f.length, mortal[1]), c.net.heal())

	case split:
		err = c.net.split(victims, others)
	case bridge:
		err = c.net.split(f.order[:2], f.order[3:])
	case deaf:
		err = c.net.drop(f.order[1:], f.order[:1], 100)
	case mute:
		err = c.net.drop(f.order[:1], f.order[1:], 100)
	case loss:
		err = c.net.drop(allHosts, f.order[:f.count+1], 30)
	case siteCut:
		err = c.net.split(homeHosts, []int{far})
	}

	sleep(ctx, f.length)
	return errors.Join(err, c.net.heal())
}

func (c *cluster) restart(ctx context.Context, s syscall.Signal, down time.Duration, hosts ...int) error {
	if err := c.stop(s, hosts...); err != nil {
		return err
	}
	sleep(ctx, down)
	return c.start(hosts...)
}

func (c *cluster) wipe(ctx context.Context, down time.Duration, i int) error {
	if err := c.stop(syscall.SIGKILL, i); err != nil {
		return err
	}
	if err := os.RemoveAll(c.dataDir(i)); err != nil {
		return err
	}
	sleep(ctx, down)
	return c.start(i)
}

// interruptCatchUp cuts node i off while the others compact their logs, and kills it soon after it is back.
func (c *cluster) interruptCatchUp(ctx context.Context, after time.Duration, i int) error {
	if err := c.net.split([]int{i}, without(homeHosts, i)); err != nil {
		return err
	}
	if err := errors.Join(c.execute(ctx, event.Ballast, 0), c.net.heal()); err != nil {
		return err
	}
	sleep(ctx, after)
	return c.restart(ctx, syscall.SIGKILL, 0, i)
}

func without(hosts []int, i int) []int {
	return slices.DeleteFunc(slices.Clone(hosts), func(j int) bool { return j == i })
}
