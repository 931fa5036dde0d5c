package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

var catchUps = map[string]workqueue.CatchUp{"once": workqueue.RunOnce, "all": workqueue.RunAll, "skip": workqueue.SkipMissed}

func schedulesPutCommand(a *app) *cobra.Command {
	var (
		put           inspect.StoredSchedule
		options       submitFlags
		file, catchUp string
	)

	cmd := &cobra.Command{
		Use: "put QUEUE NAME SCHEDULE [JSON]", Short: "Store a schedule that submits a task at each tick",
		Long: `Store a schedule that submits a task at each tick, or replace the one of that name. The
cluster ticks it by itself, and programs that have registered the name stop running it.

SCHEDULE is the five fields of a crontab line, or a descriptor such as @daily or '@every 90s'.
It is in UTC unless it begins with CRON_TZ=ZONE. The payload is read as by 'clatter tasks
submit', and may have 64 KiB.`,
		Example: `  clatter schedules put mail digest/ada 'CRON_TZ=Asia/Tokyo 0 8 * * *' '{"To": "ada@example.com"}' --fair-key ada`,
		Args:    argCount(3, 4), ValidArgsFunction: a.completeArgs(queueNames, scheduleNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			schedule, err := cron.Parse(args[2], time.UTC)
			if err != nil {
				return usageErrorf("%v", err)
			}
			rule, known := catchUps[catchUp]
			if !known {
				return usageErrorf("--catch-up %s: use once, all or skip", display.Quote(catchUp))
			}
			put.Queue, put.Name, put.Schedule, put.CatchUp = args[0], args[1], schedule, rule
			if put.Options, err = options.options(cmd.Flags()); err != nil {
				return err
			}
			if put.Payload, err = a.readTaskPayload(cmd.Context(), args[3:], file); err != nil {
				return err
			}

			return a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, _ []string) error {
				return a.putSchedule(ctx, in, &put)
			}))(cmd, args)
		},
	}

	flags := cmd.Flags()
	options.addRepeatable(flags)
	flags.StringVar(&options.unique, "unique", "", "skip a tick while an unfinished task has this `key`")
	markSelectors(flags, "unique")
	flags.StringVar(&catchUp, "catch-up", "once", "the `rule` for missed ticks: run the last one (once), run all, or skip those older than a minute")
	flags.StringVarP(&file, "file", "f", "", "read the payload from this `file`")
	flags.BoolVar(&put.Printed, "msgpack", false, "read the payload as 'tasks show' prints one from Go, and store it as msgpack")
	flags.BoolVar(&put.Create, "create", false, "create the queue if it does not exist")
	return cmd
}

func (a *app) putSchedule(ctx context.Context, in *inspect.Inspector, put *inspect.StoredSchedule) error {
	err := in.PutSchedule(ctx, put)
	if errors.Is(err, workqueue.ErrNoQueue) {
		return fmt.Errorf("%w (--create creates it)", err)
	}
	if err != nil {
		return err
	}
	return a.printLine(map[string]string{"queue": put.Queue, "name": put.Name},
		"Stored schedule %s of %s.", display.Quote(put.Name), display.Quote(put.Queue))
}
