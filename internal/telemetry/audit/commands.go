package audit

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Covers reports whether [Describe] can have a record for op. It is cheap enough for every command.
func Covers(op command.Op) bool { return describers[op] != nil }

// Describe returns the record of an operator command. For one that is sent in parts, only one part has it.
func Describe(c *command.Cmd) (r Record, ok bool) {
	if Covers(c.Op) {
		r = describers[c.Op](c.Body)
	}
	return r, r.Command != ""
}

var describers = [256]func(body []byte) Record{
	command.OpEndSession: decoding(func(m *command.EndSession) Record {
		return record("close session", "", "session", uint64(m.Session), "reason", m.Reason)
	}),
	command.OpRevoke: decoding(func(m *command.Revoke) Record {
		return record("revoke", m.Name, "grace", time.Duration(m.Grace), "unsafe", m.Unsafe, "reason", m.Reason)
	}),
	command.OpTransfer: decoding(func(m *command.Transfer) Record { return record("transfer election", m.Name, "to", m.Node) }),
	command.OpResize:   decoding(func(m *command.Resize) Record { return routine("resize semaphore", m.Name, "permits", m.Permits) }),
	command.OpCompact:  decoding(func(m *command.Compact) Record { return routine("compact", "", "revision", uint64(m.Rev)) }),
	command.OpBounds: decoding(func(m *command.Bounds) Record {
		r := record("set limit", "")
		for _, b := range m.Named() {
			if *b.Max != 0 {
				r.Details = append(r.Details, b.Name, *b.Max)
			}
		}
		return r
	}),
	command.OpRestore: decoding(func(m *command.Restore) Record {
		return only(m.At+uint64(len(m.Data)) == m.Size, record("restore", "", "bytes", m.Size))
	}),
	command.OpSetLimit: decoding(func(m *command.SetLimit) Record {
		return routine("set limiter", m.Name, "tokens", m.Limit.Tokens, "per", time.Duration(m.Limit.Span), "burst", m.Limit.Burst)
	}),
	command.OpBucket: decoding(func(m *command.Bucket) Record {
		return only(m.Action == command.BucketReset, routine("reset limiter", m.Name)) // its key may be a credential
	}),
	command.OpDelete: decoding(func(m *command.Delete) Record { return routine(deletions[m.Kind], m.Name) }),

	command.OpPause: decoding(func(m *command.Pause) Record {
		if m.Paused {
			return record("pause queue", m.Queue)
		}
		return record("resume queue", m.Queue)
	}),
	command.OpDeleteQueue: decoding(func(m *command.DeleteQueue) Record { return record("delete queue", m.Queue, "force", m.Force) }),
	command.OpOverrideQueue: decoding(func(m *command.OverrideQueue) Record {
		r := routine("set queue limits", m.Queue, "reset", m.Reset)
		if m.Set&command.SetRate != 0 {
			r.Details = append(r.Details, "rate", m.Starts, "per", time.Duration(m.Per))
		}
		if m.Set&command.SetMaxRunning != 0 {
			r.Details = append(r.Details, "concurrency", m.MaxRunning)
		}
		return withKeyLimits(r, &command.KeyOverride{Set: m.Set, MaxRunning: m.MaxPerKey, PerKeySettings: m.PerKey})
	}),
	command.OpControlKey: decoding(controlKey),
	command.OpSweep: decoding(func(m *command.Sweep) Record {
		if m.Purge {
			return only(m.From == 0 && (!ofSaga(m.Queue) || len(m.Filter.IDs) != 1), record("purge tasks", m.Queue))
		}
		return only(m.From == 0, routine(sweeps[m.Action], m.Queue))
	}),
	command.OpCancelTask: decoding(func(m *command.CancelTask) Record { return routine("cancel task", m.Queue, "task", taskID(m.ID)) }),
	command.OpRunNow: decoding(func(m *command.RunNow) Record {
		return only(!ofSaga(m.Queue), routine("run task now", m.Queue, "task", taskID(m.ID)))
	}),
	command.OpUpdateTask: decoding(func(m *command.UpdateTask) Record {
		return only(m.Reschedule, routine("reschedule task", m.Queue, "task", taskID(m.ID)))
	}),
	command.OpCron: decoding(func(m *command.Cron) Record {
		return only(m.Remove, record("unschedule", m.Queue, "schedule", m.Name))
	}),
	command.OpPutCron:     decoding(func(m *command.PutCron) Record { return routine("put schedule", m.Queue, "schedule", m.Name) }),
	command.OpControlCron: decoding(func(m *command.ControlCron) Record { return record(cronActions[m.Action], m.Queue, "schedule", m.Name) }),
}

var (
	deletions = map[command.RecordKind]string{
		command.RecordCounter: "delete counter",
		command.RecordLimiter: "delete limiter",
		command.RecordFence:   "delete fence",
	}
	sweeps = map[command.SweepAction]string{
		command.SweepRedrive: "redrive tasks",
		command.SweepCancel:  "cancel tasks",
		command.SweepRunNow:  "run tasks now",
	}
	cronActions = map[command.CronAction]string{
		command.CronPause:  "pause schedule",
		command.CronResume: "resume schedule",
		command.CronRun:    "run schedule now",
	}
)

func controlKey(m *command.ControlKey) Record {
	switch m.Action {
	case command.KeyActionOverride:
		return withKeyLimits(routine("set key limits", m.Queue, "key", m.Key), &m.Override)
	case command.KeyActionPause:
		return routine("pause key", m.Queue, "key", m.Key, "for", time.Duration(min(m.For, math.MaxInt64)))
	case command.KeyActionResume:
		return routine("resume key", m.Queue, "key", m.Key)
	default:
		return only(m.UpTo == 0, record("delete key", m.Queue, "key", m.Key))
	}
}

// withKeyLimits adds the limits for each key that o sets.
func withKeyLimits(r Record, o *command.KeyOverride) Record {
	if o.Set&command.SetMaxPerKey != 0 {
		r.Details = append(r.Details, "key_concurrency", o.MaxRunning)
	}
	if o.Set&command.SetKeyRate != 0 {
		r.Details = append(r.Details, "key_rate", o.Starts, "key_per", time.Duration(o.Per))
	}
	if o.Set&command.SetMaxReadyPerKey != 0 {
		r.Details = append(r.Details, "key_max_ready", o.MaxReady)
	}
	return r
}

func decoding[M any, P interface {
	*M
	command.Message
}](describe func(P) Record) func([]byte) Record {
	return func(body []byte) Record {
		m := P(new(M))
		if command.Decode(body, m) != nil {
			return Record{}
		}
		return describe(m)
	}
}

func record(what, name string, details ...any) Record { return Record{what, name, details, false} }

func routine(what, name string, details ...any) Record { return Record{what, name, details, true} }

func only(applies bool, r Record) Record {
	if !applies {
		return Record{}
	}
	return r
}

// ofSaga reports whether a queue belongs to a saga, which wakes and purges single tasks as part of an [Act].
func ofSaga(queue string) bool { return strings.HasPrefix(queue, "clatter.saga/") }

// taskID is the form in which package workqueue shows the ID of a durable task.
func taskID(id command.TaskID) string { return "d" + strconv.FormatUint(uint64(id), 16) }
