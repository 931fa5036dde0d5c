package flow

import "time"

const (
	// patienceLasts is how long an abandoned call counts as evidence. After that a gate returns to the
	// order of arrival.
	patienceLasts = 2 * time.Second
	// probeEvery is how often a gate sends its oldest call all the same. If it is still overloaded, that
	// call is abandoned, which renews the evidence at the price of one answer.
	probeEvery = patienceLasts / 3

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
	probedAt  time.Duration
	usual     time.Duration // the mean of those ages
	took      time.Duration // of recent answers; it rises at once and falls slowly
	wasted    float64       // the share of recent answers for which nobody waited

	served   float64 // answers in a second, measured over periods of the length longest
	answers  int     // in the current period
	periodAt time.Duration

	cut    time.Duration // the target that was chosen when most answers were wasted; 0 if they never were
	cutAt  time.Duration
	fullAt time.Duration // when the window last had no room for a call
}

// abandoned records a call that was given up at the given age.
func (p *patience) abandoned(age, now time.Duration) {
	if p.limit(now) == 0 {
		p.usual = age
	}
	p.usual += (age - p.usual) / recent

	// The ages of callers with one timeout vary a little.
	if limit := p.limit(now); age >= limit-limit/16 {
		p.longest, p.longestAt = age, now
	}
}

// answered records the time of an answer, and whether its caller was still waiting. full says that the
// call has spent so long in the window that a smaller one would have made a difference.
func (p *patience) answered(took time.Duration, wanted, full bool, now time.Duration) {
	p.took = max(took, p.took-(p.took-took)/recent)

	p.answers++
	if period := now - p.periodAt; period > max(p.longest, leastCut) {
		p.served, p.answers, p.periodAt = float64(p.answers)/period.Seconds(), 0, now
	}

	if wanted {
		p.wasted -= p.wasted / recent
		return
	}

	p.wasted += (1 - p.wasted) / recent
	if full && p.wasted > 0.5 && p.limit(now) > 0 {
		p.cut, p.cutAt = max(p.usual/4, leastCut), now
	}
}

// limit returns the age beyond which no call has recently been abandoned, or 0 without evidence.
func (p *patience) limit(now time.Duration) time.Duration {
	if now-p.longestAt > patienceLasts {
		return 0
	}
	return p.longest
}

// keepsUp reports whether so many calls can all be answered in time if they are served in order. Skipping
// would then only make some of them late, and so renew the evidence for more skipping.
func (p *patience) keepsUp(calls int) bool {
	return float64(calls) < 0.85*p.served*p.longest.Seconds()
}

func (p *patience) probeDue(now time.Duration) bool {
	return now-max(p.longestAt, p.probedAt) > probeEvery
}

// safeAge returns the age up to which a call is likely to be answered before its caller leaves. If calls
// are wasted all the same, some callers are less patient than the limit says, and the age falls until only
// the newest call is sent.
func (p *patience) safeAge() time.Duration {
	margin := p.took + p.took/2
	return time.Duration(float64(max(p.longest-margin, 0)) * max(1-2*p.wasted, 0))
}

// target returns how long a full window may take for these callers, and false if they set no limit. It
// grows again after a cut, because callers who are served in time do not show how long they would wait.
// The cut ends when the window has had room for a while.
func (p *patience) target(now time.Duration) (time.Duration, bool) {
	since := now - p.cutAt
	if since > cutLasts || now-max(p.cutAt, p.fullAt) > patienceLasts {
		p.cut = 0
	}
	if p.cut == 0 {
		return 0, false
	}
	return time.Duration(float64(p.cut) * (1 + float64(since)/float64(cutRecovery))), true
}
