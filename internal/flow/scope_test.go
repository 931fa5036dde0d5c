package flow

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/internal/command"
)

func subjectOf(session command.SessionID, op command.Op, body command.Message) *Subject {
	cmd := command.Cmd{Session: session, Op: op, Body: command.Encode(body)}
	return new(Subject).Of(nil, cmd.Encode())
}

func guardedBy(holds ...command.HoldRef) *Subject {
	var txn command.Txn
	for _, hold := range holds {
		txn.Guards = append(txn.Guards, command.Guard{Space: command.SpaceLock, Name: "m", Hold: hold, Token: 1})
	}
	return subjectOf(1, command.OpTxn, &txn)
}

func TestAReleaseStaysBehindOnlyTheEarlierWritesThatNeedWhatItEnds(t *testing.T) {
	unlock := subjectOf(2, command.OpRelease, &command.Release{Target: 7})
	closing := new(Subject).Of(&command.Cmd{Session: 2, Op: command.OpCloseSession}, nil)

	for name, c := range map[string]struct {
		write           *Subject
		unlock, closing bool
	}{
		"unguarded":                   {write: guardedBy()},
		"a hold of another session":   {write: guardedBy(command.HoldRef{Session: 3, Seq: 7})},
		"another hold of the session": {write: guardedBy(command.HoldRef{Session: 2, Seq: 8}), closing: true},
		"the session itself":          {write: subjectOf(2, command.OpTxn, &command.Txn{}), closing: true},
		"the hold":                    {guardedBy(command.HoldRef{Session: 2, Seq: 7}), true, true},
		"only a token":                {guardedBy(command.HoldRef{}), true, true},
	} {
		p := NewPrecedence()
		p.Add(5, c.write)
		for release, want := range map[*Subject]bool{unlock: c.unlock, closing: c.closing} {
			assert.Equal(t, want, release.Follows(c.write), name)
			assert.Equal(t, want, p.Precedes(6, release), name)
			assert.False(t, p.Precedes(4, release), "%s: the write is the later one", name)
		}
	}
}
