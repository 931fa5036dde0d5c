package queuetype

import "time"

// Group names a group of tasks by its final task. It may be stored, or passed in a payload.
type Group struct {
	Queue string // of the final task
	ID    TaskID // of the final task
}

// GroupInfo counts the members of a group. A member that is redriven is pending again.
type GroupInfo struct {
	Total     int // the sum of the next four
	Pending   int // not ended, whether running or not
	Succeeded int // done or discarded
	Dead      int // failed for good, or expired
	Cancelled int // cancelled, or purged before they ended

	Closed bool      // CloseGroup was called
	Ended  bool      // the final task no longer waits for members, and none can be added
	Active time.Time // when the group was opened, or a member last joined or ended
}
