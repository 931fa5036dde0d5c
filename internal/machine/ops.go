package machine

import "github.com/clatter-go/clatter/internal/version"

// traits describe a kind of command.
type traits struct {
	since uint8 // the first cluster version that has it; 0 for an unused Op
	tasks bool  // it belongs to the task table
}

// ops has the traits of every command.
var ops = [256]traits{
	OpTick:         {since: version.First},
	OpOpenSession:  {since: version.First},
	OpKeepAlive:    {since: version.First},
	OpCloseSession: {since: version.First},
	OpExpire:       {since: version.First},
	OpEndSession:   {since: version.First},
	OpResume:       {since: version.First},
	OpSuspend:      {since: version.First},
	OpAcquire:      {since: version.First},
	OpCancelWait:   {since: version.First},
	OpRelease:      {since: version.First},
	OpAnnounce:     {since: version.First},
	OpDowngrade:    {since: version.First},
	OpRevoke:       {since: version.First},
	OpTransfer:     {since: version.First},
	OpResize:       {since: version.First},
	OpTxn:          {since: version.First},
	OpCompact:      {since: version.First},
	OpAdmit:        {since: version.First},
	OpAdd:          {since: version.First},
	OpSwapCounter:  {since: version.First},
	OpIDBlock:      {since: version.First},
	OpTake:         {since: version.First},
	OpSetLimit:     {since: version.First},
	OpBounds:       {since: version.First},
	OpRestore:      {since: version.First},
	OpVersion:      {since: version.First},
	OpReserve:      {since: version.Second},
	OpDelete:       {since: version.Second},

	OpQueue:      {since: version.First, tasks: true},
	OpSubmit:     {since: version.First, tasks: true},
	OpWant:       {since: version.First, tasks: true},
	OpFinish:     {since: version.First, tasks: true},
	OpCancelTask: {since: version.First, tasks: true},
	OpPause:      {since: version.First, tasks: true},
	OpSweep:      {since: version.First, tasks: true},
	OpCron:       {since: version.First, tasks: true},
	OpRunNow:     {since: version.Second, tasks: true},
	OpLend:       {since: version.First, tasks: true},

	OpDeleteQueue: {since: version.Second, tasks: true},
}

// Known reports whether this build can carry the command out. A leader proposes no other, and a
// replica stops at one; see [Machine.Apply].
func (op Op) Known() bool { return op.Since() != 0 }

// Since returns the first cluster version that has the command. An older build stops at a command
// that it does not know, so a client sends one only after the cluster has reached this version.
func (op Op) Since() int { return int(ops[op].since) }

// Ledger reports whether a command is about tasks and their queues.
func (op Op) Ledger() bool { return ops[op].tasks }
