package scheduler

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/version"
)

var update = flag.Bool("update", false, "rewrite the output in testdata")

// TestScripts runs testdata/*.txt. Each line is a command, and its output is indented below it.
//
//	reset [version=N]     begin with an empty scheduler
//	upgrade               migrate it to version 3
//	ready NAME [n=N] [key=K] [priority=N] [rank=R] [needs=A,B] [prefers=A,B] [excludes=READER [upto=WORKER]] [front]
//	wait WORKER [busy] [labels=A,B] [reader=N] [minrank=R]
//	withdraw WORKER
//	close KEY, open KEY
//	start [N]             start up to N tasks, and print them as NAME@WORKER; their workers go on waiting
//	end NAME              end all tasks of that name
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)

	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)

			got := play(t, string(text))
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
				return
			}
			require.Equal(t, string(text), got)
		})
	}
}

func play(t *testing.T, text string) string {
	var out strings.Builder
	s := newScript(t, version.Newest)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "  ") {
			continue
		}

		out.WriteString(line)
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			if printed := s.run(words[0], words[1:]); printed != "" {
				fmt.Fprintf(&out, "  %s\n", printed)
			}
			require.NoError(t, s.Check(s.allTasks), line)
		}
	}
	return out.String()
}

// script plays the part of the task table.
type script struct {
	Scheduler
	t       *testing.T
	version uint8
	tasks   []*scriptTask // by ID, from 1
	workers []*Worker     // by session ID, from 1
	names   []string      // of the workers
	closed  map[string]bool
}

type scriptTask struct {
	Task
	name  string
	state command.TaskState
}

func newScript(t *testing.T, v uint8) *script {
	shared := &Shared{Tasks: taskstore.New()}
	return &script{Scheduler: shared.New(new(table.Barrier), v), t: t, version: v, closed: map[string]bool{}}
}

func (s *script) run(verb string, a args) string {
	switch verb {
	case "reset":
		*s = *newScript(s.t, uint8(s.number(a.option("version"), version.Newest)))
	case "upgrade":
		s.version = version.Third
		s.MigrateToThird()
	case "ready":
		for range s.number(a.option("n"), 1) {
			s.submit(a)
		}
	case "wait":
		s.wait(a)
	case "withdraw":
		s.Withdraw(s.worker(a[0]))
	case "close", "open":
		s.closed[a[0]] = verb == "close"
		s.SetClosed(a[0], s.closed[a[0]])
	case "start":
		return s.start(s.number(strings.Join(a, ""), len(s.tasks)))
	case "end":
		s.end(a[0])
	default:
		s.t.Fatalf("unknown command %q", verb)
	}
	return ""
}

func (s *script) submit(a args) {
	c := Constraints{Labels: a.list("needs")}
	if labels := a.list("prefers"); labels != nil {
		c.Labels, c.Preferred = labels, true
	}
	if reader := s.number(a.option("excludes"), 0); reader != 0 {
		c.Excluded = Excluded{{Reader: uint64(reader)}}
	}
	if newest := a.option("upto"); newest != "" {
		c.Excluded[0].UpTo = s.worker(newest).Session.ID
	}

	x := &scriptTask{
		name: a[0], Node: new(taskstore.Node), Line: s.Join(c), Key: a.option("key"),
		Priority: uint8(s.number(a.option("priority"), 0)), Rank: s.rank(a.option("rank"), Fresh),
	}
	s.tasks = append(s.tasks, x)
	s.shared.Tasks.Add(command.TaskID(len(s.tasks)), x.Node, 0)
	s.move(x, command.StateReady)
	if slices.Contains(a, "front") {
		s.MoveToFront(&x.Task)
	}
}

func (s *script) wait(a args) {
	w := s.worker(a[0])
	w.Session.MinRank = s.rank(a.option("minrank"), Suspect)
	s.Describe(w, a.list("labels"), uint64(s.number(a.option("reader"), 0)))
	if !w.Waiting() {
		s.Wait(w, slices.Contains(a, "busy"))
	}
}

// start returns the starts, with a count in place of repeats.
func (s *script) start(most int) string {
	var pass Pass
	var starts []string
	var counts []int
	for range most {
		ref, session := s.Next(&pass)
		if ref == 0 {
			break
		}

		x, w := s.tasks[s.shared.Tasks.ID(ref)-1], s.workers[session-1]
		s.Age(x.Priority, w, s.version)
		s.move(x, command.StateRunning)
		s.UseTurn(&x.Task, w, s.version)
		s.Wait(w, true)

		start := x.name + "@" + s.names[session-1]
		if len(starts) == 0 || starts[len(starts)-1] != start {
			starts, counts = append(starts, start), append(counts, 0)
		}
		counts[len(counts)-1]++
	}

	if starts == nil {
		return "none"
	}
	for i, n := range counts {
		if n > 1 {
			starts[i] += fmt.Sprint("*", n)
		}
	}
	return strings.Join(starts, " ")
}

func (s *script) end(name string) {
	for _, x := range s.tasks {
		if x.name == name {
			s.move(x, command.StateDone)
			s.Leave(x.Line)
			x.Line = nil
		}
	}
}

func (s *script) move(x *scriptTask, to command.TaskState) {
	x.KeyClosed = s.closed[x.Key]
	s.Move(&x.Task, x.state, to)
	x.state = to
}

func (s *script) allTasks(yield func(Task, command.TaskState) bool) {
	for _, x := range s.tasks {
		x.KeyClosed = s.closed[x.Key]
		if !yield(x.Task, x.state) {
			return
		}
	}
}

func (s *script) worker(name string) *Worker {
	if !slices.Contains(s.names, name) {
		s.names = append(s.names, name)
		s.workers = append(s.workers, &Worker{Session: &Session{ID: command.SessionID(len(s.names))}})
	}
	return s.workers[slices.Index(s.names, name)]
}

func (s *script) number(text string, otherwise int) int {
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	require.NoError(s.t, err)
	return n
}

func (s *script) rank(name string, otherwise Rank) Rank {
	if name == "" {
		return otherwise
	}
	i := slices.Index([]string{"suspect", "lost", "returned", "fresh"}, name)
	require.GreaterOrEqual(s.t, i, 0, "unknown rank %q", name)
	return Rank(i)
}

type args []string

func (a args) option(name string) string {
	for _, word := range a {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return value
		}
	}
	return ""
}

func (a args) list(name string) []string {
	if value := a.option(name); value != "" {
		return strings.Split(value, ",")
	}
	return nil
}
