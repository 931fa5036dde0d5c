package machine

import "fmt"

// Known reports whether this version can carry the command out. A leader proposes no
// other; see [Machine.Apply] for what happens to one that a newer leader proposed.
//
// There is one version so far. Whoever adds an Op to a released one must also keep leaders
// from proposing it while an older node follows the log, because that node stops there.
func (op Op) Known() bool {
	switch op {
	case OpTick, OpOpenSession, OpKeepAlive, OpCloseSession, OpExpire, OpEndSession, OpResume, OpSuspend,
		OpAcquire, OpCancelWait, OpRelease, OpAnnounce, OpDowngrade, OpRevoke, OpTransfer, OpResize,
		OpTxn, OpCompact, OpAdmit, OpAdd, OpSwapCounter, OpIDBlock, OpTake, OpSetLimit,
		OpQueue, OpSubmit, OpWant, OpFinish, OpCancelTask, OpPause, OpSweep, OpCron, OpLend, OpBounds, OpRestore:
		return true
	}
	return false
}

// written reports what is wrong with the first byte of an entry or a snapshot, which is the version of
// its form.
func written(b []byte, known byte) error {
	switch {
	case len(b) == 0 || b[0] == 0:
		return fmt.Errorf("%d bytes have no version", len(b))
	case b[0] != known:
		return fmt.Errorf("%d bytes are of version %d, and this program knows %d: a newer one wrote them; update this node", len(b), b[0], known)
	}
	return nil
}

// Ledger reports whether a command is about tasks and their queues.
func (op Op) Ledger() bool { return op >= OpQueue && op <= OpLend }

// foreign returns an error if a command is of a newer version. To skip it would be to
// diverge from the replicas that know it without a word (R1), so the replica stops before
// anything of the entry is done. A command that cannot be read at all is answered as
// Invalid: every version agrees about that.
func foreign(index uint64, cmds [][]byte) error {
	for _, raw := range cmds {
		if op, ok := opOf(raw); ok && !op.Known() {
			return fmt.Errorf("machine: entry %d has command %d, which this version does not know: a newer one wrote it; update this node", index, op)
		}
	}
	return nil
}

// opOf reads the op of an encoded Cmd and nothing else, because every command of every
// entry passes here: it makes no list of what was done.
func opOf(cmd []byte) (op Op, ok bool) {
	k := coder{b: cmd, reading: true}
	var skipped uint64
	for range 3 { // session, sequence, floor
		k.u64(&skipped)
	}
	for range k.count(0) {
		k.u64(&skipped)
	}
	k.u8((*uint8)(&op))
	return op, k.err == nil
}
