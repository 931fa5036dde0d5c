package taskstore

// alarm is the next thing that time does to a task. The alarms are a binary heap by time and ID. It is not a
// table.Heap, whose elements would each need a pointer to the store.
type alarm struct {
	at   uint64
	task Ref
}

// Alarms returns the number of alarms.
func (s *Store) Alarms() int { return len(s.alarms) }

// FirstAlarm returns the task whose alarm is the earliest, or 0.
func (s *Store) FirstAlarm() (task Ref, at uint64) {
	if len(s.alarms) == 0 {
		return 0, 0
	}
	return s.alarms[0].task, s.alarms[0].at
}

// Alarm returns the time of a task's alarm, or 0 if it has none.
func (s *Store) Alarm(r Ref) uint64 {
	if p := s.pages[r/pageSize]; p.packed&r.bit() != 0 && p.pack.width <= alarmWord {
		return 0
	}

	place := *s.word(r, alarmWord)
	if place == 0 || s.alarms[place-1].task != r {
		return 0
	}
	return s.alarms[place-1].at
}

// SetAlarm sets the only alarm of a task, or removes it if at is 0.
func (s *Store) SetAlarm(n *Node, at uint64) {
	i, last := int(n.common[alarmWord])-1, len(s.alarms)-1
	switch {
	case i < 0 && at != 0:
		s.alarms = append(s.alarms, alarm{})
		s.sift(last+1, alarm{at, n.ref})
	case i >= 0 && at == 0:
		moved := s.alarms[last]
		s.alarms, n.common[alarmWord] = s.alarms[:last], 0
		if i < last {
			s.sift(i, moved)
		}
	case i >= 0 && s.alarms[i].at != at:
		s.sift(i, alarm{at, n.ref})
	}
}

func (s *Store) earlier(a, b alarm) bool {
	return a.at < b.at || (a.at == b.at && s.ID(a.task) < s.ID(b.task))
}

// sift moves the gap at i up or down to where a belongs, and fills it.
func (s *Store) sift(i int, a alarm) {
	for i > 0 && s.earlier(a, s.alarms[(i-1)/2]) {
		s.putAlarm(i, s.alarms[(i-1)/2])
		i = (i - 1) / 2
	}

	for child := 2*i + 1; child < len(s.alarms); child = 2*i + 1 {
		if child+1 < len(s.alarms) && s.earlier(s.alarms[child+1], s.alarms[child]) {
			child++
		}
		if !s.earlier(s.alarms[child], a) {
			break
		}
		s.putAlarm(i, s.alarms[child])
		i = child
	}
	s.putAlarm(i, a)
}

func (s *Store) putAlarm(i int, a alarm) {
	s.alarms[i] = a
	*s.word(a.task, alarmWord) = Ref(i + 1)
}
