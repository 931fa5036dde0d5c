package hooks

import "github.com/clatter-go/clatter/internal/machine"

// Op is the kind of a call: a [machine.Op], or one of the reads.
type Op uint8

// Reads use numbers that no command has.
const (
	Read      Op = 0
	StaleRead Op = 255
)

var opNames = [...]struct {
	op   machine.Op
	name string
}{
	{machine.Op(Read), "read"},
	{machine.Op(StaleRead), "stale_read"},
	{machine.OpKeepAlive, "renew"},
	{machine.OpAcquire, "acquire"},
	{machine.OpRelease, "release"},
	{machine.OpTxn, "txn"},
	{machine.OpSubmit, "submit"},
	{machine.OpFinish, "finish"},
	{machine.OpWant, "want"},
	{machine.OpTick, "tick"},
	{machine.OpOpenSession, "open_session"},
	{machine.OpCloseSession, "close_session"},
	{machine.OpExpire, "expire"},
	{machine.OpEndSession, "end_session"},
	{machine.OpResume, "resume"},
	{machine.OpSuspend, "suspend"},
	{machine.OpCancelWait, "cancel_wait"},
	{machine.OpAnnounce, "announce"},
	{machine.OpDowngrade, "downgrade"},
	{machine.OpRevoke, "revoke"},
	{machine.OpTransfer, "transfer"},
	{machine.OpResize, "resize"},
	{machine.OpCompact, "compact"},
	{machine.OpAdmit, "admit"},
	{machine.OpAdd, "add"},
	{machine.OpSwapCounter, "swap_counter"},
	{machine.OpIDBlock, "id_block"},
	{machine.OpTake, "take"},
	{machine.OpSetLimit, "set_limit"},
	{machine.OpQueue, "queue"},
	{machine.OpCancelTask, "cancel_task"},
	{machine.OpPause, "pause"},
	{machine.OpSweep, "sweep"},
	{machine.OpCron, "cron"},
	{machine.OpLend, "lend"},
	{machine.OpRunNow, "run_now"},
	{machine.OpBounds, "bounds"},
	{machine.OpRestore, "restore"},
	{machine.OpVersion, "version"},
	{machine.OpDeleteQueue, "delete_queue"},
	{machine.OpReserve, "reserve"},
	{machine.OpDelete, "delete"},
}

// String returns the name that hooks and metrics use, or "other".
func (op Op) String() string {
	for i := range opNames {
		if opNames[i].op == machine.Op(op) {
			return opNames[i].name
		}
	}
	return "other"
}
