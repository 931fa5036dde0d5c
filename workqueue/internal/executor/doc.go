// Package executor runs the jobs of one queue on this node.
//
// A [Job] is one attempt of a task. A [Source], which is a durable or a volatile queue, adds jobs to
// an [Executor] and is told how each one ended. Jobs arrive in an inbox. Workers move brief ones in
// batches to their own work-stealing deques, and no goroutine is started for a job.
//
// The workers of several durable queues can be limited together by a [SharedPool].
//
// [Env] holds what all queues of a node share.
package executor
