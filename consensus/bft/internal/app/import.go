package app

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
)

// Import returns the initial state of a new cluster with the data of old, as a restored backup has
// them: sessions and what they held are gone. Tokens, revisions and IDs go on in an incarnation
// above both old's and floor, so they exceed whatever the old cluster gave out, also after this state.
func Import(c bft.Charter, old *App, floor uint64) (*App, error) {
	switch {
	case c.Name == old.charter.Name:
		return nil, fmt.Errorf(
			"the charter has the old cluster's name, %s, so the old signatures would be valid again; "+
				"choose a name that was never used",
			c.Name)
	case c.Version != 1:
		return nil, errors.New("a new cluster must begin with version 1 of its charter")
	}

	backup, err := machine.Backup(old.machine.Encode())
	if err != nil {
		return nil, err
	}

	a, err := New(c)
	if err != nil {
		return nil, err
	}
	a.block = &block{}
	defer func() { a.block = nil }()
	a.step, a.machine.Incarnation = old.step, floor

	id, seq := command.SessionID(a.run(command.OpOpenSession, &command.OpenSession{TTL: 1, Node: "import"}).N), uint64(1)
	for piece := range machine.Pieces(backup) {
		if res := a.execute(&command.Cmd{Session: id, Seq: seq, Floor: seq, Op: command.OpRestore, Body: command.Encode(piece)}, nil); res.Code != command.OK {
			return nil, fmt.Errorf("the state machine refuses the data with code %d: %s", res.Code, res.Body)
		}
		seq++
	}
	a.execute(&command.Cmd{Session: id, Seq: seq, Op: command.OpCloseSession}, nil)

	a.inheritCharges(old)
	return a, nil
}

// inheritCharges charges each imported record to the member with the name of its old payer.
func (a *App) inheritCharges(old *App) {
	for t := range tables {
		for name, c := range old.ledger[t] {
			if t == keys && a.read(&command.Query{Kind: command.QueryKey, Name: name}).Code != command.OK {
				continue // it was ephemeral
			}
			if a.accounts[c.payer.Name] == nil {
				a.accounts[c.payer.Name] = &account{Name: c.payer.Name}
			}
			a.ledger.set(t, name, charge{a.accounts[c.payer.Name], c.size})
		}
	}
}
