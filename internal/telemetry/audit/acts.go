package audit

// Act is an operator command that the leader cannot recognize in the Raft log, because it consists
// of ordinary reads and writes, or of several steps. The node that runs it reports it.
type Act string

// The acts.
const (
	Backup         Act = "backup"
	Finalize       Act = "finalize version"
	TransferRaft   Act = "transfer leadership"
	Promote        Act = "promote node"
	Demote         Act = "demote node"
	Remove         Act = "remove node"
	Decommission   Act = "decommission node"
	PutKey         Act = "put key"
	DeleteKey      Act = "delete key"
	DeletePrefix   Act = "delete prefix"
	ChangeCounter  Act = "change counter"
	RefundTokens   Act = "refund tokens"
	Submit         Act = "submit task"
	CloseGroup     Act = "close group"
	DrainService   Act = "drain service"
	UndrainService Act = "undrain service"
	RedriveSaga    Act = "redrive saga run"
	AbortSaga      Act = "abort saga run"
	DiscardSaga    Act = "discard saga run"
	SignalSaga     Act = "signal saga run"
	SkipSagaStep   Act = "skip saga step"
	ForceSagaUndo  Act = "force saga undo"
	MoveShard      Act = "move shard"
	PinShard       Act = "pin shard"
	UnpinShard     Act = "unpin shard"
	DrainShards    Act = "drain shards"
	UndrainShards  Act = "undrain shards"
	ResizeShards   Act = "resize shards"
	DeleteShards   Act = "delete shards"
)

// Record describes the act. An act that this build does not know is "other", so a peer cannot
// choose the command's text.
func (a Act) Record(name string) Record {
	switch a {
	case Backup, Finalize, TransferRaft, Promote, Demote, Remove, Decommission,
		PutKey, DeleteKey, DeletePrefix, ChangeCounter, RefundTokens, Submit, CloseGroup, RedriveSaga, AbortSaga, DiscardSaga,
		DrainService, UndrainService, SignalSaga, SkipSagaStep, ForceSagaUndo,
		MoveShard, PinShard, UnpinShard, DrainShards, UndrainShards, ResizeShards, DeleteShards:
	default:
		a = "other"
	}
	return routine(string(a), name, "source", "caller")
}
