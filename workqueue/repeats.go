package workqueue

import "github.com/clatter-go/clatter/workqueue/internal/check"

// constraint is an option of which a task can have only one, and whose loss would go unnoticed.
type constraint uint8

const (
	affinityOption constraint = 1 << iota
	groupOption
	orderKeyOption
	fairKeyOption
	uniqueOption
	debounceOption
	onceKeyOption
	txOption
)

// constrain notes an option of the current list, before it is applied. same says whether its value is the one
// that the task already has. An option of the batch is in another list, so a task may overrule it.
func (s *spec) constrain(c constraint, name string, same bool) {
	if s.given&c != 0 && !same {
		s.conflict = check.Invalid(name, "is given twice with different values, but a task can have only one: %s", c.advice())
	}
	s.given |= c
}

func (c constraint) advice() string {
	switch c {
	case affinityOption:
		return "put all labels into one Affinity, which is either hard or soft"
	case groupOption:
		return "remove one, or nest the groups by passing InGroup to OpenGroup"
	}
	return "remove one"
}
