package command

// The methods in this file tie the Body of a result to the command that it answers. They do not read their receiver,
// so code that no longer has the message may call them on an empty one. Byte slices in an answer alias the Body.
//
// They are not generic, because only a direct call of Decode keeps the answer and the coder on the stack.

// Answer decodes the result OK.
func (*KeepAlive) Answer(res *Result) (answer KeepAliveAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK of a request for several locks, or for permits.
func (*Acquire) Answer(res *Result) (answer Grants, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Locked decodes the result Locked.
func (*Acquire) Locked(res *Result) (lock LockInfo, err error) {
	err = Decode(res.Body, &lock)
	return lock, err
}

// Deadlock decodes the result Deadlock.
func (*Acquire) Deadlock(res *Result) (cycle Cycle, err error) {
	err = Decode(res.Body, &cycle)
	return cycle, err
}

// QueueRefusal decodes why a queue has refused the tasks of a transaction.
func (*Txn) QueueRefusal(res *Result) (refusal Result, err error) {
	err = Decode(res.Body, &refusal)
	return refusal, err
}

// Answer decodes the results OK and Limited, also those of a [Bucket].
func (*Take) Answer(res *Result) (answer Taken, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Mismatch decodes the result Mismatch.
func (*Take) Mismatch(res *Result) (stored Limit, err error) {
	err = Decode(res.Body, &stored)
	return stored, err
}

// Answer decodes the result OK.
func (*Batch) Answer(res *Result) (answer BatchAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK.
func (*Declaration) Answer(res *Result) (answer SettingsChange, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Conflict decodes the result Conflict.
func (*DeleteQueue) Conflict(res *Result) (use QueueUse, err error) {
	err = Decode(res.Body, &use)
	return use, err
}

// Answer decodes the result OK.
func (*Submit) Answer(res *Result) (answer SubmitAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK.
func (*Finish) Answer(res *Result) (answer FinishAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK.
func (*Sweep) Answer(res *Result) (answer SweepAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK of [KeyActionDelete].
func (*ControlKey) Answer(res *Result) (answer KeyDeletion, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the results OK and Conflict.
func (*Cron) Answer(res *Result) (answer CronAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK.
func (*ControlCron) Answer(res *Result) (answer CronAnswer, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Answer decodes the result OK.
func (*TickCrons) Answer(res *Result) (answer TickRefusals, err error) {
	err = Decode(res.Body, &answer)
	return answer, err
}

// Conflict returns the task if res says that it has finished.
func (*CancelTask) Conflict(res *Result) (TaskResult, bool) { return conflictingTask(res) }

// Conflict returns the task if res says that it has finished.
func (*RunNow) Conflict(res *Result) (TaskResult, bool) { return conflictingTask(res) }

// Conflict returns the task if res says that it runs or has finished.
func (*UpdateTask) Conflict(res *Result) (TaskResult, bool) { return conflictingTask(res) }

// Conflict returns the final task if res says that it has failed.
func (*CloseGroup) Conflict(res *Result) (TaskResult, bool) { return conflictingTask(res) }

func conflictingTask(res *Result) (task TaskResult, ok bool) {
	ok = res.Code == Conflict && Decode(res.Body, &task) == nil
	return task, ok
}
