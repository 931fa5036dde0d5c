package command

import "time"

// Forgetful is part of the answer to OpenSession and Resume, and zero unless the leader is a lone node in memory.
// Such a node forgets its holds at a restart, while their owners in other processes go on. So it promises
// only short leases, and no hold is taken until those of an earlier process are over.
//
// The leader adds it outside the state machine, and it is never stored. It travels in Token and Rev, which those
// answers do not use otherwise.
type Forgetful struct {
	// MaxTTL is the longest TTL that the owner may rely on, or 0 if there is no limit.
	MaxTTL time.Duration
	// Wait is how long after this answer the session must not take a hold.
	Wait time.Duration
}

// AddTo returns a copy of the answer that has f.
func (f Forgetful) AddTo(answer Result) *Result {
	answer.Token, answer.Rev = Token(f.MaxTTL), Rev(f.Wait)
	return &answer
}

// ForgetfulOf reads the answer to an OpenSession or Resume.
func ForgetfulOf(answer *Result) Forgetful {
	return Forgetful{MaxTTL: time.Duration(answer.Token), Wait: time.Duration(answer.Rev)}
}
