package aged

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// Records maps the name of each record to a description of it.
type Records map[string]string

// Contents is what queries show of a state, without what changes as time passes.
type Contents struct {
	Live    Records // survives a restart and a snapshot transfer
	Durable Records // also survives a backup and its restore
}

// Read works off the backlog of m and lists its contents. m must not be used afterwards.
func Read(m *machine.Machine) (Contents, error) {
	r := &reader{m: m}
	r.drain()
	c := Contents{Live: r.list(r.sessions, r.locks, r.keys, r.counters, r.limiters, r.queues)}
	_, err := m.IntoBackup(machine.Destination{}) // it ends all sessions in m itself, so nothing has to be decoded
	c.Durable = r.list(r.keys, r.counters, r.limiters, r.queues)
	if err := cmp.Or(r.err, err); err != nil {
		return Contents{}, fmt.Errorf("read the contents of a state: %w", err)
	}
	return c, nil
}

// In returns an error that names the first few records that are missing or different in got.
func (want Records) In(got Records) error {
	const shown = 5
	var wrong []string
	for name, description := range want {
		if got[name] != description {
			wrong = append(wrong, name)
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	slices.Sort(wrong)
	errs := []error{fmt.Errorf("%d of %d records are missing or different", len(wrong), len(want))}
	for _, name := range wrong[:min(len(wrong), shown)] {
		errs = append(errs, fmt.Errorf("%.60s: want %q, got %q", name, want[name], got[name]))
	}
	return errors.Join(errs...)
}

// reader queries a state. It keeps the first error, after which all pages are empty.
type reader struct {
	m       *machine.Machine
	records Records
	err     error
}

func (r *reader) drain() {
	tick := [][]byte{command.Encode(&command.Cmd{Op: command.OpTick})}
	for r.err == nil {
		if due, some := r.m.NextDue(); !some || due > r.m.Clock() {
			return
		}
		stamp := command.Stamp{Clock: r.m.Clock(), Wall: Written.UnixNano(), Version: uint8(r.m.Version())}
		_, r.err = r.m.Apply(r.m.Applied()+1, r.m.Term(), command.AppendEntry(nil, stamp, tick))
	}
}

func (r *reader) list(kinds ...func()) Records {
	r.records = Records{}
	for _, kind := range kinds {
		kind()
	}
	return r.records
}

func (r *reader) query(q command.Query, page command.Message) {
	if r.err != nil {
		return
	}
	if result := r.m.Query(&q); result.Code != command.OK {
		r.err = fmt.Errorf("query %d of %q was answered with code %d", q.Kind, q.Name, result.Code)
	} else {
		r.err = command.Decode(result.Body, page)
	}
}

func (r *reader) note(name string, fields ...any) { r.records[name] = fmt.Sprintln(fields...) }

func (r *reader) sessions() {
	for q, more := (command.Query{Kind: command.QuerySessions}), true; more; {
		var page command.SessionList
		r.query(q, &page)
		for _, s := range page.Sessions {
			r.note(fmt.Sprint("session ", s.ID), s.Node, s.TTL, s.Holds, s.Waits, s.Since, s.Boot, s.Suspended, s.Ended)
			q.Session = s.ID
		}
		more = page.More
	}
}

func (r *reader) locks() {
	for _, space := range []command.Space{command.SpaceLock, command.SpaceElection, command.SpaceSemaphore} {
		for q, more := (command.Query{Kind: command.QueryLocks, Space: space}), true; more; {
			var page command.LockList
			r.query(q, &page)
			for _, l := range page.Locks {
				var owners []command.HoldRef
				for _, o := range slices.Concat(l.Holders, l.Waiters) {
					owners = append(owners, o.Hold)
				}
				r.note(fmt.Sprint("lock ", space, " ", l.Name), l.Last, l.Permits, l.Held, l.Waiting, owners)
				q.After = l.Name
			}
			more = page.More
		}
	}
}

func (r *reader) keys() {
	for q, more := (command.Query{Kind: command.QueryRange}), true; more; {
		var page command.KeyList
		r.query(q, &page)
		for _, e := range page.Entries {
			r.note("key "+e.Key, len(e.Value), crc32.ChecksumIEEE(e.Value), e.Session)
		}
		q.After, more = page.After, page.More
	}
}

func (r *reader) counters() {
	for q, more := (command.Query{Kind: command.QueryCounters}), true; more; {
		var page command.CounterList
		r.query(q, &page)
		for _, c := range page.Counters {
			r.note("counter "+c.Name, c.Value)
			q.After = c.Name
		}
		more = page.More
	}
}

func (r *reader) limiters() {
	for q, more := (command.Query{Kind: command.QueryLimiters}), true; more; {
		var page command.LimiterList
		r.query(q, &page)
		for _, l := range page.Limiters {
			r.note("limiter "+l.Name, l.Limit, l.Buckets)
			q.After = l.Name
		}
		more = page.More
	}
}

func (r *reader) queues() {
	for q, more := (command.Query{Kind: command.QueryQueues}), true; more; {
		var page command.QueueList
		r.query(q, &page)
		for _, queue := range page.Queues {
			r.queue(queue.Name)
			q.After = queue.Name
		}
		more = page.More
	}
}

var everyTask = command.TaskFilter{States: 1<<command.NumStates - 1}

func (r *reader) queue(name string) {
	var stats command.QueueStats
	r.query(command.Query{Kind: command.QueryStats, Name: name}, &stats)
	r.note("queue "+name, stats.Paused, stats.Succeeded, stats.Failed, stats.Settings.MaxReady, stats.Settings.Retention, stats.Overridden)
	for _, c := range stats.Crons {
		r.note("schedule "+name+" "+c.Name, c.Schedule, c.Last, c.CronStatus)
	}
	var stored command.CronList
	r.query(command.Query{Kind: command.QueryStoredCrons, Name: name}, &stored)
	for _, c := range stored.Crons {
		// Not Last, which a leader whose clock is behind rewinds. A repeated tick would change Ticked.
		r.note("stored schedule "+name+" "+c.Name, c.Schedule, c.Ticked, c.FairKey)
	}
	var keys command.FairKeyList
	r.query(command.Query{Kind: command.QueryFairKeys, Name: name}, &keys)
	for _, k := range keys.Keys {
		if k.PausedUntil != 0 || k.Override.Set != 0 {
			r.note("fair key "+name+" "+k.Key, k.PausedUntil != 0, k.Override)
		}
	}
	for q, more := (command.Query{Kind: command.QueryTasks, Name: name, Filter: everyTask}), true; more; {
		var page command.TaskList
		r.query(q, &page)
		for _, t := range page.Tasks {
			if t.State == "waiting" && t.OrderKey+t.Details.FairKey != "" { // as below version.OneReadyState, if a key holds it back
				t.State = "ready"
			}
			r.note(fmt.Sprint("task ", t.ID), name, t.State, t.Attempts, t.Lost, t.Priority, t.OrderKey, t.Unique, t.Submitted, t.Own,
				t.Err, crc32.ChecksumIEEE(t.Value), len(t.Payload), crc32.ChecksumIEEE(t.Payload))
		}
		q.Seq, more = uint64(page.Next), page.Next != 0
	}
}
