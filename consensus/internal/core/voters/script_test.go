package voters

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the output of the scripts in testdata anew")

// TestScripts plays testdata/*.txt: a line changes the view, and "next" shows it to
// the pilot, after some time perhaps; what the pilot answers stands indented below.
// "do" also carries the answer out.
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			s := &script{t: t, view: View{Now: time.Second}}
			got := s.play(string(text))
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
				return
			}
			require.Equal(t, string(text), got)
		})
	}
}

type script struct {
	t     testing.TB
	pilot *Pilot
	view  View
}

func (s *script) play(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "\t") {
			continue
		}
		fmt.Fprintln(&out, line)
		f := strings.Fields(line)
		if len(f) == 0 || f[0] == "#" {
			continue
		}
		if step := s.line(f); step != nil {
			fmt.Fprintf(&out, "\t%s\n", step)
		}
	}
	return out.String()
}

func (s *script) line(f []string) *Step {
	switch f[0] {
	case "wish": // voters standbys
		s.pilot = New(Settings{Voters: int(s.number(f[1])), Standbys: int(s.number(f[2])), ReplaceAfter: 30 * time.Second})
	case "node", "voter", "learner": // id name flags...
		s.node(f)
	case "forget":
		s.view.Nodes = slices.DeleteFunc(s.view.Nodes, func(n Node) bool { return n.ID == s.number(f[1]) })
	case "leader":
		s.view.Self = s.number(f[1])
	case "commit":
		s.view.Commit = s.number(f[1])
	case "busy":
		s.view.Busy = f[1] == "yes"
	case "order": // what name
		s.view.Now += time.Second
		step := s.pilot.Obey(&s.view, map[string]Order{"vote": Vote, "standby": StandBy, "lose": LoseSeat, "lead": TakeOffice}[f[1]], f[2])
		carryOut(&s.view, step)
		if step.Kind == Wait && !step.Soon {
			step.Why = map[bool]string{true: "it is so", false: "refused: " + step.Why}[step.Why == ""]
		}
		return &step
	case "next", "do":
		if len(f) > 1 {
			d, err := time.ParseDuration(f[1])
			require.NoError(s.t, err)
			s.view.Now += d
		}
		step := s.pilot.Next(&s.view)
		if f[0] == "do" {
			carryOut(&s.view, step)
		}
		return &step
	default:
		require.Fail(s.t, "unknown line", "%v", f)
	}
	return nil
}

func (s *script) number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	require.NoError(s.t, err)
	return n
}

// node adds or changes a node, and its seat for "voter" and "learner".
func (s *script) node(f []string) {
	n := Node{ID: s.number(f[1]), Name: f[2], Durable: true, Alive: true, Spoken: f[0] != "node"}
	seat := Seat{ID: n.ID, Name: n.Name, Durable: true, Voter: f[0] == "voter", Match: s.view.Commit, Active: true}
	for _, flag := range f[3:] {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "zone":
			n.Zone, seat.Zone = value, value
		case "memory":
			n.Durable, seat.Durable = false, false
		case "silent":
			seat.Active = false
		case "empty": // the state is on its way
			seat.Match, seat.Active, seat.Heard = 0, false, true
		case "dead":
			n.Alive, seat.Active = false, false
		case "match":
			seat.Match = s.number(value)
		case "leaving":
			n.Leaving = true
		case "sick":
			n.Sick, seat.Active = true, false
		case "nonvoter":
			n.NonVoter = true
		case "spoken":
			n.Spoken = true
		default:
			require.Fail(s.t, "unknown flag", flag)
		}
	}
	s.view.Nodes = append(slices.DeleteFunc(s.view.Nodes, func(o Node) bool { return o.ID == n.ID }), n)
	if f[0] != "node" {
		s.view.Seats = append(slices.DeleteFunc(s.view.Seats, func(o Seat) bool { return o.ID == n.ID }), seat)
	}
}

// carryOut makes the view what it is once a step is applied.
func carryOut(v *View, step Step) {
	switch step.Kind {
	case Add:
		n := step.Node
		v.Seats = append(v.Seats, Seat{ID: n.ID, Name: n.Name, Zone: n.Zone, Durable: n.Durable, Match: v.Commit, Active: true})
		for i := range v.Nodes {
			v.Nodes[i].Spoken = v.Nodes[i].Spoken || v.Nodes[i].ID == n.ID
		}
	case Promote, Swap:
		for i := range v.Seats {
			s := &v.Seats[i]
			s.Voter = (s.Voter || slices.Contains(step.In, s.ID)) && !(step.Kind == Swap && s.ID == step.Out)
		}
	case Remove:
		v.Seats = slices.DeleteFunc(v.Seats, func(s Seat) bool { return s.ID == step.Out })
	case Transfer:
		v.Self = step.In[0]
	}
}

func (s *Step) String() string {
	var who string
	switch s.Kind {
	case Add:
		who = fmt.Sprintf(" %d", s.Node.ID)
	case Promote, Transfer:
		who = fmt.Sprintf(" %v", s.In)
	case Swap:
		who = fmt.Sprintf(" %v for %d", s.In, s.Out)
	case Remove:
		who = fmt.Sprintf(" %d", s.Out)
	}
	if s.Why == "" {
		return s.Kind.String() + who
	}
	return s.Kind.String() + who + ": " + s.Why
}
