package table

import "math/bits"

// Rate allows one start in Every ns on average, and Burst of them at once. An Every of 0 is no limit.
//
// It is the virtual scheduling algorithm of ITU-T I.371, annex A. Its user keeps one number, onTime, which is when
// the next start would be as the average demands.
type Rate struct{ Every, Burst uint64 }

// NextStart returns the time from which the next start is allowed; 0 is at once.
func (r Rate) NextStart(onTime uint64) uint64 {
	over, early := bits.Mul64(r.Every, max(r.Burst, 1)-1)
	if over > 0 { // the burst is longer than time
		early = 1<<64 - 1
	}
	if r.Every == 0 || onTime <= early {
		return 0
	}
	return onTime - early
}

// Carry converts onTime from an earlier rate. The starts that were allowed at once under that one still are, up to
// the new burst, and no more. Without an earlier limit the whole burst is allowed.
func (r Rate) Carry(before Rate, onTime, now uint64) uint64 {
	oldOver, oldSpan := bits.Mul64(before.Every, max(before.Burst, 1))
	newOver, newSpan := bits.Mul64(r.Every, max(r.Burst, 1))
	if before.Every == 0 || oldOver > 0 || newOver > 0 {
		return min(onTime, now)
	}

	credit := oldSpan - min(oldSpan, onTime-min(onTime, now))
	if hi, lo := bits.Mul64(credit, r.Every); hi < before.Every {
		credit, _ = bits.Div64(hi, lo, before.Every)
	} else {
		credit = newSpan
	}
	return Later(now, newSpan-min(newSpan, credit))
}
