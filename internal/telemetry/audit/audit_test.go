package audit

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/version"
)

func TestEveryCommandThatNeedsManageOrAdminIsCovered(t *testing.T) {
	for op := range 256 {
		r, _ := permit.Decoded(&command.Cmd{Op: command.Op(op)}, version.Newest)
		for _, a := range r.Accesses {
			require.True(t, Covers(command.Op(op)) || a.Action != permit.Manage && a.Action != permit.Admin, "op %d", op)
		}
	}
}

func TestOnlyAnOperatorsFormOfACommandIsDescribed(t *testing.T) {
	for _, c := range []struct {
		op   command.Op
		body command.Message
		want string
	}{
		{command.OpBucket, &command.Bucket{Action: command.BucketReset}, "reset limiter"},
		{command.OpBucket, &command.Bucket{Action: command.BucketPeek}, ""},
		{command.OpCron, &command.Cron{Remove: true}, "unschedule"},
		{command.OpCron, &command.Cron{}, ""},
		{command.OpPutCron, &command.PutCron{}, "put schedule"},
		{command.OpControlCron, &command.ControlCron{Action: command.CronRun}, "run schedule now"},
		{command.OpOverrideQueue, &command.OverrideQueue{}, "set queue limits"},
		{command.OpRestore, &command.Restore{Size: 2, Data: []byte{1}}, ""},
	} {
		r, _ := Describe(&command.Cmd{Op: c.op, Body: command.Encode(c.body)})
		require.Equal(t, c.want, r.Command)
	}
}

func TestAFloodOfOneCallerHidesNoOtherCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		var out logtest.Buffer
		to := slog.New(slog.NewTextHandler(&out, nil))
		for range 2 * maxRoutine {
			l.Write(to, "a", routine("cancel task", "q"))
		}
		l.Write(to, "b", routine("cancel task", "q"))
		time.Sleep(time.Minute)
		l.Write(to, "a", routine("cancel task", "q"))
		require.Equal(t, maxRoutine+2, out.Count("\n"))
	})
}
