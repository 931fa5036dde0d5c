package gocronclatter_test

import (
	"context"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/clatter-go/clatter/consensus/gocronclatter"
	"github.com/clatter-go/clatter/node"
)

func ExampleNewElector() {
	// Every node calls this, until ctx ends.
	_ = func(ctx context.Context, n *node.Node) error {
		elector, err := gocronclatter.NewElector(ctx, n, "cron")
		if err != nil {
			return err
		}
		defer elector.Close()
		s, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
		if err != nil {
			return err
		}
		if _, err := s.NewJob(gocron.CronJob("0 3 * * *", false), gocron.NewTask(func() { fmt.Println("nightly report") })); err != nil {
			return err
		}
		s.Start()
		<-ctx.Done()
		return s.Shutdown()
	}
}

func ExampleNewLocker() {
	// Every node calls this with its own scheduler.
	_ = func(n *node.Node, s gocron.Scheduler) error {
		locker, err := gocronclatter.NewLocker(n, "cron", time.Minute)
		if err != nil {
			return err
		}
		_, err = s.NewJob(gocron.DurationJob(time.Minute), gocron.NewTask(func() { fmt.Println("cleanup") }),
			gocron.WithName("cleanup"), gocron.WithDistributedJobLocker(locker))
		return err
	}
}
