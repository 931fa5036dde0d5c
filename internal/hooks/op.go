package hooks

import "github.com/clatter-go/clatter/internal/command"

// Op is the kind of a call: a [command.Op], or one of the reads.
type Op uint8

// Reads use numbers that no command has.
const (
	Read      Op = 0
	StaleRead Op = 255
)

var opNames = [...]struct {
	op   command.Op
	name string
}{
	{command.Op(Read), "read"},
	{command.Op(StaleRead), "stale_read"},
	{command.OpKeepAlive, "renew"},
	{command.OpAcquire, "acquire"},
	{command.OpRelease, "release"},
	{command.OpTxn, "txn"},
	{command.OpSubmit, "submit"},
	{command.OpFinish, "finish"},
	{command.OpWant, "want"},
	{command.OpTick, "tick"},
	{command.OpOpenSession, "open_session"},
	{command.OpAcknowledge, "acknowledge"},
	{command.OpCloseSession, "close_session"},
	{command.OpExpire, "expire"},
	{command.OpEndSession, "end_session"},
	{command.OpResume, "resume"},
	{command.OpSuspend, "suspend"},
	{command.OpCancelWait, "cancel_wait"},
	{command.OpAnnounce, "announce"},
	{command.OpDowngrade, "downgrade"},
	{command.OpRevoke, "revoke"},
	{command.OpTransfer, "transfer"},
	{command.OpResize, "resize"},
	{command.OpCompact, "compact"},
	{command.OpAdmit, "admit"},
	{command.OpAdd, "add"},
	{command.OpSwapCounter, "swap_counter"},
	{command.OpIDBlock, "id_block"},
	{command.OpTake, "take"},
	{command.OpBucket, "bucket"},
	{command.OpSetLimit, "set_limit"},
	{command.OpQueue, "queue"},
	{command.OpCancelTask, "cancel_task"},
	{command.OpPause, "pause"},
	{command.OpSweep, "sweep"},
	{command.OpCron, "cron"},
	{command.OpLend, "lend"},
	{command.OpRunNow, "run_now"},
	{command.OpControlCron, "control_cron"},
	{command.OpUpdateTask, "update_task"},
	{command.OpCloseGroup, "close_group"},
	{command.OpBounds, "bounds"},
	{command.OpRestore, "restore"},
	{command.OpVersion, "version"},
	{command.OpDeleteQueue, "delete_queue"},
	{command.OpOverrideQueue, "override_queue"},
	{command.OpReserve, "reserve"},
	{command.OpDelete, "delete"},
}

// String returns the name that hooks and metrics use, or "other". A batch has the name of its parts.
func (op Op) String() string {
	for i := range opNames {
		if opNames[i].op == command.Op(op).Single() {
			return opNames[i].name
		}
	}
	return "other"
}
