package stuck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// withExpiring says that some of the keys of o expire in so many minutes.
func withExpiring(o machine.Occupancy, bytes int64, minutes uint64) machine.Occupancy {
	o.Expiring, o.ByteSeconds = bytes, float64(bytes)*60*float64(minutes)
	return o
}

func TestASmallCacheHidesNoIdleHolder(t *testing.T) {
	holders := map[Kind]func(bytes int64) machine.Occupancy{
		Queue:         func(n int64) machine.Occupancy { return machine.Occupancy{Queues: queues{"q": {Bytes: n, Ready: 1}}} },
		DeadTasks:     func(n int64) machine.Occupancy { return machine.Occupancy{Queues: queues{"q": {DeadBytes: n}}} },
		FinishedRuns:  func(n int64) machine.Occupancy { return machine.Occupancy{FinishedRuns: map[string]int64{"s": n}} },
		UniqueWindows: func(n int64) machine.Occupancy { return machine.Occupancy{Windows: map[string]int64{"q": n}} },
		Keys:          func(n int64) machine.Occupancy { return machine.Occupancy{Keys: n} },
	}
	caches := map[string]struct {
		idle   int64
		at     func(minute uint64) (bytes int64, minutesLeft uint64) // 0 if it does not expire
		within time.Duration
	}{
		"expires and is loaded again": {46 * mib, func(m uint64) (int64, uint64) {
			return int64(min(4-m%5, 1)) * 700_000, 4 - m%5
		}, patience},
		"would make room but is renewed": {44 * mib, func(m uint64) (int64, uint64) { return 2 * mib, 10 - m%5 }, patience},
		"is deleted and loaded again": {46 * mib, func(m uint64) (int64, uint64) {
			return int64(min(4-m%5, 1)) * 700_000, 0
		}, patience + 4*time.Minute}, // its first fall may be the beginning of a cleanup
	}

	for kind, holder := range holders {
		for name, cache := range caches {
			t.Run(string(kind)+"/"+name, func(t *testing.T) {
				stuck, last := replay(new(Detector), time.Hour, func(m uint64) machine.Occupancy {
					o := holder(cache.idle)
					bytes, left := cache.at(m)
					o.Keys += bytes
					if left == 0 {
						return o
					}
					return withExpiring(o, bytes, left)
				})

				require.Equal(t, time.Hour-cache.within, stuck)
				require.Equal(t, kind, last.Holders[0].Kind)
			})
		}
	}
}

func TestDataThatReallyGoesAwayIsNotStuck(t *testing.T) {
	for name, at := range map[string]history{
		"keys are deleted beside a cache": func(m uint64) machine.Occupancy {
			cache := int64(m%2) * 700_000
			return withExpiring(machine.Occupancy{Keys: 49*mib - int64(m)*20_000 + cache}, cache, 1)
		},
		"keys grow and are then deleted": func(m uint64) machine.Occupancy {
			return machine.Occupancy{Keys: 46*mib + int64(min(m, 3))*mib - int64(m)*20_000}
		},
		"keys of a day expire one by one": func(m uint64) machine.Occupancy {
			return withExpiring(machine.Occupancy{Keys: 49*mib - int64(m)*30_000}, 60*30_000, 30)
		},
		"windows end one by one": func(m uint64) machine.Occupancy {
			return machine.Occupancy{Windows: map[string]int64{"q": 49*mib - int64(m)*30_000}}
		},
		"a large cache is renewed": always(withExpiring(machine.Occupancy{Keys: 49 * mib}, 30*mib, 30)),
	} {
		t.Run(name, func(t *testing.T) {
			stuck, _ := replay(new(Detector), time.Hour, at)
			require.Zero(t, stuck)
		})
	}
}

func TestAFewRecordsWhoseEndWillMakeRoomAreNotStuck(t *testing.T) {
	for _, windows := range []bool{false, true} {
		var d Detector
		for passed := time.Duration(0); passed < 50*time.Minute; passed += Interval {
			o := machine.Occupancy{Limit: 64 * mib, Stored: 46 * mib, Keys: 46 * mib, Excess: mib, Clock: time.Hour + passed}
			o.Expiring, o.ByteSeconds = 2*mib, 2*mib*(time.Hour-passed).Seconds()
			if windows {
				o.Expiring, o.EndingWindows = 0, o.Expiring
			}
			require.Nil(t, d.Observe(&o))
		}
	}
}

func TestAnImportOfExpiringKeysThatEndsIsNotStuck(t *testing.T) {
	var d Detector
	for passed := time.Duration(0); passed < 25*time.Minute; passed += Interval {
		imported := int64(3+min(passed.Minutes(), 3)) * mib
		o := machine.Occupancy{Limit: 64 * mib, Stored: 42*mib + imported, Keys: 42*mib + imported, Excess: mib, Clock: time.Hour + passed}
		o.Expiring, o.ByteSeconds = imported, float64(imported)*(30*time.Minute-passed).Seconds()
		require.Nil(t, d.Observe(&o))
	}
}
