package flow

import "time"

const (
	// patienceLasts is how long an abandoned call counts as evidence. After that a gate returns to the
	// order of arrival. If it is still overloaded, the next call that it sends renews the evidence.
	patienceLasts = 2 * time.Second

	// leastCut is the shortest target. A smaller window would save no time that a caller notices.
	leastCut = 50 * time.Millisecond
	// cutRecovery is the time in which a cut target grows by its first value, and cutLasts is when it ends.
	cutRecovery = 5 * time.Second
	cutLasts    = time.Minute

	// recent is about how many calls the averages cover.
	recent = 8
)

// patience estimates how long callers wait, from the calls that they abandon after these were sent. It
// does not read deadlines, because the context of a request whose client disconnects has none.
type patience struct {
	longest   time.Duration // the greatest age at which a call was recently abandoned
	longestAt time.Duration
	took      time.Duration // of recent answers; it rises at once and falls slowly
	wasted    float64       // the share of recent calls that were abandoned after a long time in flight

	cut   time.Duration // the target that was chosen when most calls were wasted; 0 if they never were
	cutAt time.Duration
}

// answered records the time of an answer, and whether its caller was still waiting.
func (p *patience) answered(took time.Duration, wanted bool) {
	p.took = max(took, p.took-(p.took-took)/recent)
	if wanted {
		p.wasted -= p.wasted / recent
	}
}

// abandoned records a call that was given up at the given age. slow says that it had been in flight
// for so long that a smaller window might have saved it.
func (p *patience) abandoned(age time.Duration, slow bool, now time.Duration) {
	if age >= p.limit(now) {
		p.longest, p.longestAt = age, now
	}
	if !slow {
		return
	}

	p.wasted += (1 - p.wasted) / recent
	if p.wasted > 0.5 {
		p.cut, p.cutAt = max(age/4, leastCut), now
	}
}

// limit returns the age beyond which no call has recently been abandoned, or 0 without evidence.
func (p *patience) limit(now time.Duration) time.Duration {
	if now-p.longestAt > patienceLasts {
		return 0
	}
	return p.longest
}

// safeAge returns the age up to which a call is likely to be answered before its caller leaves. Twice
// the recent time in flight allows for its variation. If calls are wasted all the same, some callers are
// less patient than the limit says, and the age falls until only the newest call is sent.
func (p *patience) safeAge() time.Duration {
	return time.Duration(float64(max(p.longest-2*p.took, 0)) * max(1-2*p.wasted, 0))
}

// target returns how long a full window may take for these callers, and false if they set no limit. It
// grows again after a cut, because callers who are served in time do not show how long they would wait.
func (p *patience) target(now time.Duration) (time.Duration, bool) {
	since := now - p.cutAt
	if p.cut == 0 || since > cutLasts {
		return 0, false
	}
	return time.Duration(float64(p.cut) * (1 + float64(since)/float64(cutRecovery))), true
}
