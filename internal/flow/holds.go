package flow

import "github.com/clatter-go/clatter/internal/machine"

// Holds returns the holds that an encoded command needs or ends. It returns none for a malformed
// command, which the cluster refuses.
func Holds(encoded []byte) (holds []machine.HoldRef) {
	var cmd machine.Cmd
	if cmd.Decode(encoded) != nil {
		return nil
	}
	own := func(m machine.Message, target *uint64) []machine.HoldRef {
		if machine.Decode(cmd.Body, m) != nil {
			return nil
		}
		return []machine.HoldRef{{Session: cmd.Session, Seq: *target}}
	}
	switch cmd.Op {
	case machine.OpRelease:
		var m machine.Release
		return own(&m, &m.Target)
	case machine.OpDowngrade:
		var m machine.Downgrade
		return own(&m, &m.Target)
	case machine.OpAnnounce:
		var m machine.Announce
		return own(&m, &m.Target)
	case machine.OpReserve:
		var m machine.Reserve
		if machine.Decode(cmd.Body, &m) == nil {
			holds = append(holds, m.Guard.Hold)
		}
	case machine.OpTxn:
		var m machine.Txn
		if machine.Decode(cmd.Body, &m) == nil {
			for _, g := range m.Guards {
				holds = append(holds, g.Hold)
			}
		}
	}
	return holds
}
