package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func assignedIn(out command.Outcome) (all []command.Assigned) {
	for _, e := range out.Events {
		var given command.Assignment
		if e.Kind == command.EventAssigned && command.Decode(e.Body, &given) == nil {
			all = append(all, given.Tasks...)
		}
	}
	return all
}

func TestARaiseCountsTheClaimsBeforeACancelledOne(t *testing.T) {
	b := newBacklogLoad(t, backlogKinds[0])
	b.fill(20)
	q := b.names[0]
	old := assignedIn(b.send(command.OpWant, &command.Want{Queue: q, N: 1}))[0]
	require.Len(t, assignedIn(b.send(command.OpWant, &command.Want{Queue: q, N: 4, Raise: true, Seen: old.Claim})), 4)
	b.send(command.OpCancelTask, &command.CancelTask{Queue: q, ID: old.ID})
	require.Len(t, assignedIn(b.send(command.OpWant, &command.Want{Queue: q, N: 5, Raise: true, Seen: old.Claim})), 1)
}
