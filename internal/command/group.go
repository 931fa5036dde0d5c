package command

import "github.com/clatter-go/clatter/internal/codec"

// Grouping is the part of a TaskSpec that concerns groups. A group is named by its final task, which
// waits until the group is closed and all its members have ended.
type Grouping struct {
	Opens bool // the task is the final task of a new group

	// The group that the task joins; 0 is none. The submit is NotFound if there is no such group, and
	// a Conflict if that has ended.
	Group      TaskID
	GroupQueue string
}

func (m *Grouping) Fields(k *codec.Coder) {
	k.Bool(&m.Opens)
	k.Uint64((*uint64)(&m.Group))
	k.String(&m.GroupQueue)
}

// CloseGroup lets a group end as soon as it has no unfinished member. NotFound: the queue has no such
// group. Conflict: its final task failed while it was open, and Body is that task's TaskResult.
type CloseGroup struct {
	Queue string
	ID    TaskID
}

func (m *CloseGroup) Fields(k *codec.Coder) { k.String(&m.Queue); k.Uint64((*uint64)(&m.ID)) }

// GroupState counts the members of a group.
type GroupState struct {
	Pending, Succeeded, Dead, Cancelled uint64

	Closed bool
	Ended  bool  // the final task no longer waits for members
	Active int64 // when a member last joined or ended, Unix ns
}

// Total returns the number of members.
func (m *GroupState) Total() uint64 { return m.Pending + m.Succeeded + m.Dead + m.Cancelled }

func (m *GroupState) Fields(k *codec.Coder) {
	k.Uint64(&m.Pending)
	k.Uint64(&m.Succeeded)
	k.Uint64(&m.Dead)
	k.Uint64(&m.Cancelled)
	k.Bool(&m.Closed)
	k.Bool(&m.Ended)
	k.Int64(&m.Active)
}
