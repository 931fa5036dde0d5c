package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

var roundTrips = []time.Duration{2 * time.Millisecond, 20 * time.Millisecond, 150 * time.Millisecond}

// row is a line of the table.
type row struct {
	title   string
	floor   float64 // in round trips; 0 in a row of overload, whose figures are shares
	measure func(*cluster) (float64, error)
}

func tableRows() []row {
	var rows []row
	for _, work := range []struct {
		title    string
		atLeader float64 // the floor there; elsewhere it is 2
		measure  func(c *cluster, host int) (samples, error)
	}{
		{"Write at", 1, calls(opPut)},
		{"Lock at", 1, calls(opLock)},
		{"Handover from a follower to", 1.5, handovers},
		{"Task from submit to start at", 1, taskStarts},
	} {
		for _, place := range []struct {
			title string
			host  int
			floor float64
		}{
			{"the leader", leader, work.atLeader},
			{"a follower", follower, 2},
			{"a node without a replica", noReplica, 2},
		} {
			rows = append(rows, row{work.title + " " + place.title, place.floor, func(c *cluster) (float64, error) {
				s, err := work.measure(c, place.host)
				if err == nil && (len(s) == 0 || len(s.succeeded()) < len(s)) {
					err = fmt.Errorf("%d of %d calls succeeded", len(s.succeeded()), len(s))
				}
				return s.median(), err
			}})
		}
	}

	// These come last, because they leave a backlog.
	for _, factor := range []float64{1.5, 5} {
		title := fmt.Sprintf("Overload: share of the capacity that succeeds when %g times as much arrives", factor)
		rows = append(rows, row{title, 0, func(c *cluster) (float64, error) { return overload(c, factor) }})
	}
	return rows
}

// printTable measures both systems at the same time, so that noise on the machine affects them alike. They mostly wait.
func printTable(ctx context.Context) error {
	rows := tableRows()
	head, rule, lines := "| Workload | Floor, round trips |", "|---|--:|", make([]string, len(rows))
	for i, r := range rows {
		lines[i] = fmt.Sprintf("| %s | %g |", r.title, r.floor)
		if r.floor == 0 {
			lines[i] = fmt.Sprintf("| %s | |", r.title)
		}
	}

	for _, rtt := range roundTrips {
		log.Printf("table: measuring at %v", rtt)
		var ours, theirs []float64
		var both errgroup.Group
		both.Go(func() (err error) { ours, err = measureRows(ctx, overUDP, rtt, rows); return err })
		both.Go(func() (err error) { theirs, err = measureRows(ctx, etcd, rtt, rows); return err })
		if err := both.Wait(); err != nil {
			return err
		}

		head += fmt.Sprintf(" %d ms: clatter | etcd |", rtt.Milliseconds())
		rule += "--:|--:|"
		for i, r := range rows {
			lines[i] += fmt.Sprintf(" %s | %s |", r.format(ours[i], rtt), r.format(theirs[i], rtt))
		}
	}

	for _, line := range slices.Concat([]string{head, rule}, lines) {
		fmt.Println(line)
	}
	return nil
}

func (r row) format(figure float64, rtt time.Duration) string {
	if r.floor == 0 {
		return fmt.Sprintf("%.0f%%", 100*figure)
	}
	return fmt.Sprintf("%.1f", figure/rtt.Seconds())
}

func measureRows(ctx context.Context, v variant, rtt time.Duration, rows []row) ([]float64, error) {
	figures := make([]float64, len(rows))
	err := withCluster(ctx, v, rtt, func(c *cluster) (err error) {
		// The connections settle after the change of leader.
		var warmUp plan
		for host := range warmUp {
			warmUp[host] = []load{{Name: "warm-up", Op: opPut, Pause: smallPause}}
		}
		if _, err := c.measure(2*time.Second, warmUp); err != nil {
			return err
		}

		for i, r := range rows {
			if figures[i], err = r.measure(c); err != nil {
				return fmt.Errorf("%s: %w", r.title, err)
			}
		}
		return nil
	})
	return figures, err
}

// trips returns the time of n round trips.
func (c *cluster) trips(n int) time.Duration { return time.Duration(2*n) * c.delay }

// calls returns the measurement of single calls on an idle cluster.
func calls(o op) func(*cluster, int) (samples, error) {
	return func(c *cluster, host int) (samples, error) {
		var loads plan
		name := "call/" + hostName(host)
		loads[host] = []load{{Name: name, Op: o, Pause: 10 * time.Millisecond}}
		reports, err := c.measure(time.Second+c.trips(20), loads)
		if err != nil {
			return nil, err
		}
		return reports[host][name], nil
	}
}

// handovers returns the spans from a follower's call of unlock until the waiting host has the lock.
func handovers(c *cluster, host int) (samples, error) {
	// A hold is long enough for the other side to wait in the queue again.
	turn := load{Name: "turn/" + hostName(host), Op: opHold, Hold: 20*time.Millisecond + c.trips(3)}
	var loads plan
	loads[host], loads[otherFollower] = []load{turn}, []load{turn}
	reports, err := c.measure(2*time.Second+c.trips(80), loads)
	if err != nil {
		return nil, err
	}

	mine := reports[host][turn.Name]
	holds := slices.Concat(mine, reports[otherFollower][turn.Name])
	slices.SortFunc(holds, func(a, b sample) int { return a.Began.Compare(b.Began) })
	var spans samples
	for i := 1; i < len(holds); i++ {
		if before, after := holds[i-1], holds[i]; slices.Contains(mine, after) && !slices.Contains(mine, before) {
			spans = append(spans, sample{Began: before.Ended, Ended: after.Began, Failed: before.Failed || after.Failed})
		}
	}
	return spans, nil
}

// taskStarts returns the spans from the submit of a task until an idle worker on the same host starts it.
func taskStarts(c *cluster, host int) (samples, error) {
	var loads plan
	queue := "tasks-" + hostName(host)
	loads[host] = []load{
		{Name: "submit", Queue: queue, Op: opSubmit, Pause: 10*time.Millisecond + c.trips(1)},
		{Name: "start", Queue: queue, Op: opStart, Callers: 64},
	}
	reports, err := c.measure(time.Second+c.trips(40), loads)
	if err != nil {
		return nil, err
	}
	return reports[host]["start"], nil
}

// overload returns the share of a narrow link's capacity that writes with a deadline of 1 s use successfully.
func overload(c *cluster, factor float64) (float64, error) {
	const size, warmUp, length = 20_000, 4 * time.Second, 8 * time.Second
	pause := time.Duration(float64(time.Second) * size / (factor * narrowRate))

	c.narrow.Store(true)
	from := time.Now().Add(warmUp)
	loads := plan{noReplica: {{Name: "overload", Op: opArrive, Size: size, Pause: pause, Timeout: time.Second}}}
	reports, err := c.measure(warmUp+length, loads)
	if err != nil {
		return 0, err
	}

	done := reports[noReplica]["overload"].succeeded().within(from, from.Add(length))
	return float64(len(done)) * size / (narrowRate * length.Seconds()), nil
}
