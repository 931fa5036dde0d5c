package workqueue

import (
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// The data types are declared in package queuetype, whose documentation lists their fields.
type (
	// TaskID names a task in its queue. It is text and may be stored. See [queuetype.TaskID].
	TaskID = queuetype.TaskID
	// Result is how a task ended. See [queuetype.Result].
	Result = queuetype.Result
	// TaskProgress is how far a task has come. See [queuetype.TaskProgress].
	TaskProgress = queuetype.TaskProgress
	// Failure is a failed attempt. See [queuetype.Failure].
	Failure = queuetype.Failure
	// Filter selects tasks for List, Redrive and Purge. See [queuetype.Filter].
	Filter = queuetype.Filter
	// Stats counts the tasks of a queue by state. See [queuetype.Stats].
	Stats = queuetype.Stats
	// NodeLoad is a node's share of a queue. See [queuetype.NodeLoad].
	NodeLoad = queuetype.NodeLoad
	// CronInfo is the state of a schedule. See [queuetype.CronInfo].
	CronInfo = queuetype.CronInfo
	// CronStatus is a schedule with its last and next tick. See [queuetype.CronStatus].
	CronStatus = queuetype.CronStatus
	// Group names a group of tasks. See [queuetype.Group] and [Queue.OpenGroup].
	Group = queuetype.Group
	// GroupInfo counts the members of a group. See [queuetype.GroupInfo].
	GroupInfo = queuetype.GroupInfo
	// Settings are the fields of [Config] that apply in the whole cluster. See [queuetype.Settings].
	Settings = queuetype.Settings
	// Rate limits how often the tasks of a queue start. See [queuetype.Rate].
	Rate = queuetype.Rate
	// Waiting says why a task is not running. See [queuetype.Waiting].
	Waiting = queuetype.Waiting
	// WaitReason is the reason in a [Waiting].
	WaitReason = queuetype.WaitReason
	// Schedule says when a task is due. See [queuetype.Schedule], [Every] and package cron.
	Schedule = queuetype.Schedule
	// CatchUp says what happens to the ticks of a schedule that no node could submit in time.
	CatchUp = queuetype.CatchUp
	// InvalidError reports an invalid argument; nothing was sent. See [queuetype.InvalidError].
	InvalidError = queuetype.InvalidError
)

// The reasons why a task is not running. [queuetype.WaitReason] describes each.
const (
	WaitOrderKey       = queuetype.WaitOrderKey
	WaitGroup          = queuetype.WaitGroup
	WaitCommit         = queuetype.WaitCommit
	WaitDependency     = queuetype.WaitDependency
	WaitDelay          = queuetype.WaitDelay
	WaitRetry          = queuetype.WaitRetry
	WaitPaused         = queuetype.WaitPaused
	WaitAffinity       = queuetype.WaitAffinity
	WaitUndecodable    = queuetype.WaitUndecodable
	WaitNoWorker       = queuetype.WaitNoWorker
	WaitKeyConcurrency = queuetype.WaitKeyConcurrency
	WaitConcurrency    = queuetype.WaitConcurrency
	WaitRestore        = queuetype.WaitRestore
	WaitRate           = queuetype.WaitRate
	WaitSuspect        = queuetype.WaitSuspect
	WaitBusy           = queuetype.WaitBusy
)

// The values of [CatchUp].
const (
	// RunOnce submits one task for all missed ticks: that of the last one.
	RunOnce = queuetype.RunOnce
	// SkipMissed submits the last tick only if it is less than a minute old.
	SkipMissed = queuetype.SkipMissed
	// RunAll submits a task for each missed tick.
	RunAll = queuetype.RunAll
)
