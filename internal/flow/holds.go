package flow

import "github.com/clatter-go/clatter/internal/command"

// holdsOf returns the holds that a command needs or ends. It returns none for a malformed
// command, which the cluster refuses.
func holdsOf(cmd *command.Cmd) (holds []command.HoldRef) {
	own := func(m command.Message, target *uint64) []command.HoldRef {
		if command.Decode(cmd.Body, m) != nil {
			return nil
		}
		return []command.HoldRef{{Session: cmd.Session, Seq: *target}}
	}

	switch cmd.Op {
	case command.OpRelease:
		var m command.Release
		return own(&m, &m.Target)
	case command.OpDowngrade:
		var m command.Downgrade
		return own(&m, &m.Target)
	case command.OpAnnounce:
		var m command.Announce
		return own(&m, &m.Target)
	case command.OpReserve:
		var m command.Reserve
		if command.Decode(cmd.Body, &m) == nil {
			holds = append(holds, m.Guard.Hold)
		}
	case command.OpTxn:
		var m command.Txn
		if command.Decode(cmd.Body, &m) == nil {
			for _, g := range m.Guards {
				holds = append(holds, g.Hold)
			}
		}
	}

	return holds
}
