package machine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func init() {
	verbs["line"] = scriptPutLine
	verbs["tick"] = scriptLocalTick
	acts["ticks-in"] = func(s *script, _ string, a args) {
		batch := batchInZone(s, a.word(1))
		s.apply(command.Cmd{Op: command.OpTickCrons, Body: command.Encode(&batch)})
	}
}

// scriptPutLine reads a queue, a name, the minutes and hours of a crontab line and a zone, with catchup=N.
func scriptPutLine(_ *script, a args) (command.Op, command.Message) {
	c := &command.PutCron{Queue: a.word(0), Name: a.word(1), Schedule: a.word(2) + " " + a.word(3) + " * * * " + a.word(4), Timing: 1}
	c.Task.Payload, c.CatchUp = []byte(c.Name), command.CatchUp(a.number(a.option("catchup", "0")))
	c.Expire = a.duration("expire")
	return command.OpPutCron, c
}

// scriptLocalTick reads a queue, a registered schedule and a tick, with local=DURATION.
func scriptLocalTick(s *script, a args) (command.Op, command.Message) {
	c := &command.Cron{Queue: a.word(0), Name: a.word(1), Ticks: []uint64{uint64(mustDuration(a.t, a.word(2)))}, Tasks: make([]command.TaskSpec, 1)}
	var seen command.CronAnswer
	require.NoError(s.t, command.Decode(s.m.Query(&command.Query{Kind: command.QuerySchedule, Name: c.Queue, After: c.Name}).Body, &seen))
	c.Seen, c.Locals = seen.Rev, []uint64{a.duration("local")}
	return command.OpCron, c
}

// batchInZone returns the proposal of a leader whose database gives the zone of every schedule the rules of another.
func batchInZone(s *script, zone string) command.TickCrons {
	wall := int64(s.clock + s.wallLead)
	due := s.m.DueCrons(wall, timing.BatchTasks)
	for i := range due {
		due[i].Schedule = due[i].Schedule[:strings.LastIndex(due[i].Schedule, " ")+1] + zone
	}
	return timing.Batch(due, time.Unix(0, wall))
}

// Los Angeles is an hour behind Phoenix until it skips 2:00 to 3:00 on 26 April 1970, the 116th day of the clock.
func TestStoredScheduleTakesEachLocalTimeOnceUnderAnyLeaders(t *testing.T) {
	testsize.Medium(t)
	const day, first, days = 24 * time.Hour, 113, 4
	zones := []string{"America/Los_Angeles", "America/Phoenix"}
	for line, times := range map[string][]string{
		"0 9":       {"9h"},
		"30 2":      {"2h30m"},
		"30 23":     {"23h30m"},
		"0 9,10":    {"9h", "10h"},
		"*/30 9-10": {"9h", "9h30m", "10h", "10h30m"},
	} {
		for seed := range uint64(6) {
			t.Run(fmt.Sprint(line, "/", seed), func(t *testing.T) {
				s, dice := newScript(t), rand.New(rand.NewPCG(seed, 0))
				s.play(fmt.Sprintf("version 10\nat %v\ns open a 1000s\ns line jobs x %s UTC catchup=%d expire=5m\n", first*day+9*time.Hour, line, seed%3))

				var got, want []time.Duration
				for d := range days {
					for _, at := range times {
						want = append(want, first*day+time.Duration(d)*day+mustDuration(t, at))
					}
				}
				for len(got) < len(want) {
					next, _ := s.m.NextCronDue()
					s.clock = max(s.clock, time.Duration(next)-s.wallLead)
					batch := batchInZone(s, zones[dice.IntN(2)])
					s.apply(command.Cmd{Op: command.OpTickCrons, Body: command.Encode(&batch)})
					for _, local := range batch.Crons[0].Locals {
						got = append(got, time.Duration(local))
					}
				}
				require.Equal(t, want, got)

				var stats command.QueueStats
				require.NoError(t, command.Decode(s.m.Query(&command.Query{Kind: command.QueryStats, Name: "jobs"}).Body, &stats))
				require.EqualValues(t, len(want), stats.Ready+stats.Expired)
			})
		}
	}
}
