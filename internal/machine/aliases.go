package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// These names have moved. The aliases go once every importer uses the new packages.

type (
	View            = codec.View
	Locker          = codec.Locker
	Restore         = command.Restore
	Bounds          = command.Bounds
	NamedBound      = command.NamedBound
	BoundUsage      = command.BoundUsage
	Add             = command.Add
	SwapCounter     = command.SwapCounter
	IDBlock         = command.IDBlock
	Cron            = command.Cron
	CronRequest     = command.CronRequest
	CronAnswer      = command.CronAnswer
	CronRecord      = command.CronRecord
	CronDefinition  = command.CronDefinition
	CronRunner      = command.CronRunner
	CronState       = command.CronState
	Cmd             = command.Cmd
	Stamp           = command.Stamp
	Code            = command.Code
	Result          = command.Result
	EventKind       = command.EventKind
	Event           = command.Event
	Outcome         = command.Outcome
	Answer          = command.Answer
	OnceKey         = command.OnceKey
	SetVersion      = command.SetVersion
	Txn             = command.Txn
	Check           = command.Check
	KeyOpKind       = command.KeyOpKind
	KeyOp           = command.KeyOp
	TxnAnswer       = command.TxnAnswer
	KeyDone         = command.KeyDone
	KeyEntry        = command.KeyEntry
	Change          = command.Change
	Compact         = command.Compact
	Reserve         = command.Reserve
	KeyList         = command.KeyList
	Delete          = command.Delete
	RecordKind      = command.RecordKind
	Limit           = command.Limit
	Take            = command.Take
	LimitPolicy     = command.LimitPolicy
	Taken           = command.Taken
	SetLimit        = command.SetLimit
	Space           = command.Space
	HoldRef         = command.HoldRef
	Acquire         = command.Acquire
	Grants          = command.Grants
	Grant           = command.Grant
	CancelWait      = command.CancelWait
	Release         = command.Release
	Downgrade       = command.Downgrade
	Revoke          = command.Revoke
	Transfer        = command.Transfer
	Resize          = command.Resize
	Announce        = command.Announce
	Guard           = command.Guard
	Admit           = command.Admit
	Owner           = command.Owner
	LockInfo        = command.LockInfo
	LockList        = command.LockList
	Usage           = command.Usage
	LeaderInfo      = command.LeaderInfo
	Edge            = command.Edge
	Cycle           = command.Cycle
	Seat            = command.Seat
	SeatOp          = command.SeatOp
	SeatStep        = command.SeatStep
	SeatRecord      = command.SeatRecord
	SeatChange      = command.SeatChange
	Message         = command.Message
	Op              = command.Op
	QueryKind       = command.QueryKind
	Query           = command.Query
	Topic           = command.Topic
	EventList       = command.EventList
	QueueSettings   = command.QueueSettings
	Setting         = command.Setting
	Declaration     = command.Declaration
	SettingsChange  = command.SettingsChange
	Pause           = command.Pause
	DeleteQueue     = command.DeleteQueue
	QueueUse        = command.QueueUse
	TaskFilter      = command.TaskFilter
	Sweep           = command.Sweep
	SweepAnswer     = command.SweepAnswer
	QueueStats      = command.QueueStats
	WorkerLoad      = command.WorkerLoad
	QueueList       = command.QueueList
	QueueEntry      = command.QueueEntry
	Scanned         = command.Scanned
	OpenSession     = command.OpenSession
	KeepAlive       = command.KeepAlive
	KeepAliveAnswer = command.KeepAliveAnswer
	SessionState    = command.SessionState
	Note            = command.Note
	NoteKind        = command.NoteKind
	CloseSession    = command.CloseSession
	Expire          = command.Expire
	EndSession      = command.EndSession
	Suspend         = command.Suspend
	Resume          = command.Resume
	SessionInfo     = command.SessionInfo
	SessionList     = command.SessionList
	Summary         = command.Summary
	NameSummary     = command.NameSummary
	QueueSummary    = command.QueueSummary
	WallClock       = command.WallClock
	Submit          = command.Submit
	TaskSpec        = command.TaskSpec
	Allowance       = command.Allowance
	SubmitAnswer    = command.SubmitAnswer
	Want            = command.Want
	Assignment      = command.Assignment
	Assigned        = command.Assigned
	TaskEnd         = command.TaskEnd
	Finish          = command.Finish
	End             = command.End
	FinishAnswer    = command.FinishAnswer
	Lend            = command.Lend
	CancelTask      = command.CancelTask
	RunNow          = command.RunNow
	TaskResult      = command.TaskResult
	TaskList        = command.TaskList
	TaskInfo        = command.TaskInfo
	TaskDetails     = command.TaskDetails
	WaitReason      = command.WaitReason
	TaskWait        = command.TaskWait
	TaskFailure     = command.TaskFailure
	TaskProgress    = command.TaskProgress
	SessionID       = command.SessionID
	Token           = command.Token
	Rev             = command.Rev
	TaskID          = command.TaskID
)

var ErrViewChanged = codec.ErrViewChanged

const (
	MaxDebt          = command.MaxDebt
	SpaceFence       = command.SpaceFence
	NoSuchQueue      = command.NoSuchQueue
	WallTolerance    = command.WallTolerance
	ReaderGeneration = command.ReaderGeneration
	MaxCronRunners   = command.MaxCronRunners
	CronRewindAfter  = command.CronRewindAfter
	OK               = command.OK
	Queued           = command.Queued
	Locked           = command.Locked
	Deadlock         = command.Deadlock
	NoSession        = command.NoSession
	Stale            = command.Stale
	Conflict         = command.Conflict
	NotFound         = command.NotFound
	StaleToken       = command.StaleToken
	Full             = command.Full
	Invalid          = command.Invalid
	Compacted        = command.Compacted
	Unknown          = command.Unknown
	Cancelled        = command.Cancelled
	WindowFull       = command.WindowFull
	KeyTaken         = command.KeyTaken
	KeysFull         = command.KeysFull
	TooMany          = command.TooMany
	Mismatch         = command.Mismatch
	Refused          = command.Refused
	Limited          = command.Limited
	Busy             = command.Busy
	EventGranted     = command.EventGranted
	EventAssigned    = command.EventAssigned
	EventClosed      = command.EventClosed
	EventRevoked     = command.EventRevoked
	EventTurnedAway  = command.EventTurnedAway
	EventEnding      = command.EventEnding
	EventSettings    = command.EventSettings
	EventPut         = command.EventPut
	EventDelete      = command.EventDelete
	EventLeader      = command.EventLeader
	EventTask        = command.EventTask
	EventCancel      = command.EventCancel
	EventRestored    = command.EventRestored
	KeyPut           = command.KeyPut
	KeyDelete        = command.KeyDelete
	KeyAppend        = command.KeyAppend
	RecordCounter    = command.RecordCounter
	RecordDirectory  = command.RecordDirectory
	RecordLimiter    = command.RecordLimiter
	RecordFence      = command.RecordFence
	LimitRefuse      = command.LimitRefuse
	LimitUseStored   = command.LimitUseStored
	LimitAdopt       = command.LimitAdopt
	SpaceLock        = command.SpaceLock
	SpaceElection    = command.SpaceElection
	SpaceSemaphore   = command.SpaceSemaphore
	SeatLearner      = command.SeatLearner
	SeatVoter        = command.SeatVoter
	SeatRemove       = command.SeatRemove
	OpTick           = command.OpTick
	OpOpenSession    = command.OpOpenSession
	OpKeepAlive      = command.OpKeepAlive
	OpCloseSession   = command.OpCloseSession
	OpExpire         = command.OpExpire
	OpEndSession     = command.OpEndSession
	OpResume         = command.OpResume
	OpSuspend        = command.OpSuspend
	OpAcquire        = command.OpAcquire
	OpCancelWait     = command.OpCancelWait
	OpRelease        = command.OpRelease
	OpAnnounce       = command.OpAnnounce
	OpDowngrade      = command.OpDowngrade
	OpRevoke         = command.OpRevoke
	OpTransfer       = command.OpTransfer
	OpResize         = command.OpResize
	OpTxn            = command.OpTxn
	OpCompact        = command.OpCompact
	OpAdmit          = command.OpAdmit
	OpAdd            = command.OpAdd
	OpSwapCounter    = command.OpSwapCounter
	OpIDBlock        = command.OpIDBlock
	OpTake           = command.OpTake
	OpSetLimit       = command.OpSetLimit
	OpQueue          = command.OpQueue
	OpSubmit         = command.OpSubmit
	OpWant           = command.OpWant
	OpFinish         = command.OpFinish
	OpCancelTask     = command.OpCancelTask
	OpPause          = command.OpPause
	OpSweep          = command.OpSweep
	OpCron           = command.OpCron
	OpLend           = command.OpLend
	OpRunNow         = command.OpRunNow
	OpBounds         = command.OpBounds
	OpRestore        = command.OpRestore
	OpVersion        = command.OpVersion
	OpDeleteQueue    = command.OpDeleteQueue
	OpReserve        = command.OpReserve
	OpDelete         = command.OpDelete
	QueryLock        = command.QueryLock
	QueryWait        = command.QueryWait
	QuerySession     = command.QuerySession
	QuerySessions    = command.QuerySessions
	QueryLocks       = command.QueryLocks
	QueryKey         = command.QueryKey
	QueryScan        = command.QueryScan
	QueryHistory     = command.QueryHistory
	QueryChildren    = command.QueryChildren
	QueryCounter     = command.QueryCounter
	QueryTask        = command.QueryTask
	QueryStats       = command.QueryStats
	QueryClaims      = command.QueryClaims
	QueryTasks       = command.QueryTasks
	QueryQueues      = command.QueryQueues
	QuerySummary     = command.QuerySummary
	QueryVersion     = command.QueryVersion
	QuerySchedule    = command.QuerySchedule
	TopicKeys        = command.TopicKeys
	TopicElection    = command.TopicElection
	TopicTasks       = command.TopicTasks
	SetMaxReady      = command.SetMaxReady
	SetRetention     = command.SetRetention
	SetMaxRunning    = command.SetMaxRunning
	SetRate          = command.SetRate
	SetDeadRetention = command.SetDeadRetention
	SetMaxPerKey     = command.SetMaxPerKey
	NoteEnding       = command.NoteEnding
	NoteTooMany      = command.NoteTooMany
	NoteGone         = command.NoteGone
	EndDone          = command.EndDone
	EndRetry         = command.EndRetry
	EndDead          = command.EndDead
	EndDiscard       = command.EndDiscard
	EndRelease       = command.EndRelease
	EndCheckpoint    = command.EndCheckpoint
	EndLost          = command.EndLost
	EndTransfer      = command.EndTransfer
	EndReceived      = command.EndReceived
	WaitDelay        = command.WaitDelay
	WaitRetry        = command.WaitRetry
	WaitDependency   = command.WaitDependency
	WaitOrderKey     = command.WaitOrderKey
	WaitPaused       = command.WaitPaused
	WaitUndecodable  = command.WaitUndecodable
	WaitNoWorker     = command.WaitNoWorker
	WaitAffinity     = command.WaitAffinity
	WaitKeyCap       = command.WaitKeyCap
	WaitCap          = command.WaitCap
	WaitRestore      = command.WaitRestore
	WaitRate         = command.WaitRate
	WaitBusy         = command.WaitBusy
)

func AppendEntry(b []byte, s Stamp, cmds [][]byte) []byte { return command.AppendEntry(b, s, cmds) }

func DecodeEntry(b []byte) (s Stamp, cmds [][]byte, err error) { return command.DecodeEntry(b) }

func IncarnationOf(r Rev) uint64 { return command.IncarnationOf(r) }

func VersionOf(b []byte) (uint8, error) { return command.VersionOf(b) }

func Append(b []byte, m Message) []byte { return command.Append(b, m) }

func Encode(m Message) []byte { return command.Encode(m) }

func Decode(b []byte, m Message) error { return command.Decode(b, m) }

func EndOf(prefix string, events []Event) bool { return command.EndOf(prefix, events) }

func Interval(ttl uint64) uint64 { return command.Interval(ttl) }

func Sequences(boot uint64) uint64 { return command.Sequences(boot) }

func Proof(secret []byte, boot uint64) []byte { return command.Proof(secret, boot) }

func Seal(proof []byte) []byte { return command.Seal(proof) }

func TaskStates(names ...string) (mask uint64, ok bool) { return command.TaskStates(names...) }
