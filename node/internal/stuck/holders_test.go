package stuck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

func TestOnlyRefusedAttemptsAreTakenForLoopsThatRestart(t *testing.T) {
	for name, test := range map[string]struct {
		refusals, snoozes uint64 // of the idle queue in each minute
		fanOut, stuck     bool
	}{
		"failures":                       {},
		"failures beside a fan-out":      {fanOut: true},
		"snoozes beside a fan-out":       {snoozes: 9, fanOut: true},
		"snoozes without another source": {snoozes: 9, stuck: true},
		"refusals":                       {refusals: 9, stuck: true},
		"refusals of two stages":         {refusals: 9, fanOut: true, stuck: true},
	} {
		for _, idle := range []string{"hooks", machine.SagaPrefix + "orders"} {
			t.Run(name+"/"+idle, func(t *testing.T) {
				_, last := replay(new(Detector), time.Hour, func(m uint64) machine.Occupancy {
					o := machine.Occupancy{RefusesFanOuts: true, Queues: queues{
						"mail":      {Bytes: 47 * mib, Unfinished: 1000, Succeeded: m},
						"reminders": {Bytes: mib, DeferredBytes: mib, Unfinished: 100},
						idle:        {Bytes: mib, Running: 1, Refusals: m * test.refusals, Snoozes: m * test.snoozes},
					}}
					if test.fanOut {
						o.Queues["pages"] = machine.QueueOccupancy{Bytes: 400, Unfinished: 1, Succeeded: m, Refusals: m}
					}
					return o
				})
				require.Equal(t, test.stuck, last != nil)
			})
		}
	}
}

func TestAReportNamesWindowsAndNotableParts(t *testing.T) {
	const other = "Other records, such as counters, locks and limiter keys, hold 49.0 MiB."
	for want, o := range map[string]machine.Occupancy{
		`The unique keys of the finished tasks of queue "q" hold 49.0 MiB.`: {Windows: map[string]int64{"q": 49 * mib}},

		`The dead tasks of queue "q" hold 49.0 MiB. Of that, 40.0 MiB are expired tasks.`: {
			Queues: queues{"q": {DeadBytes: 49 * mib, ExpiredBytes: 40 * mib}},
		},
		`Keys hold 49.0 MiB. Of that, 48.0 MiB are results of once.Do.`: {Keys: 49 * mib, OnceResults: 48 * mib},
		`Keys hold 49.0 MiB.`: {Keys: 49 * mib, OnceResults: mib},

		other + " Of that, 8.0 MiB are results of calls with a OnceKey or a request ID.": {Stored: 49 * mib, CallResults: 8 * mib},
	} {
		_, last := replay(new(Detector), 10*time.Minute, always(o))
		require.Equal(t, want, last.String())
	}
}
