package ask

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Version reads the cluster version. It is 0 where a build of level 1 answers.
func Version() Query[int] {
	return converted(command.Query{Kind: command.QueryVersion}, anyCode, number[int])
}

// Ping is the cheapest read. That it is answered shows that the cluster has a leader with a quorum.
func Ping() Query[command.Rev] { return Revision("") }

// Revision reads the revision of the whole state. The caller must be allowed to read the key, which need not exist.
func Revision(key string) Query[command.Rev] {
	q := command.Query{Kind: command.QueryKey, Name: key}
	return converted(q, anyCode, func(res command.Result) (command.Rev, error) { return res.Rev, nil })
}

// Counter reads the value of a counter, which is 0 if it was never used.
func Counter(name string) Query[int64] {
	return converted(command.Query{Kind: command.QueryCounter, Name: name}, onlyOK, number[int64])
}

// TTL reads the time that a key has left, which is 0 if it has no lifetime. It needs cluster version 4.
func TTL(key string) Query[time.Duration] {
	return converted(command.Query{Kind: command.QueryTTL, Name: key}, onlyOK, number[time.Duration])
}

func number[N ~int | ~int64 | ~uint64](res command.Result) (N, error) { return N(res.N), nil }

// KeyState is a key, or its absence, at one revision.
type KeyState struct {
	Entry command.KeyEntry // zero unless Found
	Found bool
	Rev   command.Rev // of the whole state
}

// KeyAndRevision is [Key] for a caller that needs the revision of the read, also if there is no such key.
func KeyAndRevision(name string) Query[KeyState] {
	return converted(Key(name).Raw, orNotFound, func(res command.Result) (s KeyState, err error) {
		s.Found, s.Rev = res.Code == command.OK, res.Rev
		if s.Found {
			err = command.Decode(res.Body, &s.Entry)
		}
		return s, err
	})
}

// PrefixState is the first key with a prefix, and when it was read.
type PrefixState struct {
	First command.KeyEntry // zero if there is none
	Era   command.Era
	Rev   command.Rev // of the whole state
}

// FirstKey reads the first key with a prefix. Unlike [Key], it tells the era.
func FirstKey(prefix string) Query[PrefixState] {
	q := command.Query{Kind: command.QueryScan, Name: prefix, Limit: 1}
	return converted(q, onlyOK, func(res command.Result) (PrefixState, error) {
		s := PrefixState{Era: command.EraOfScan(res), Rev: res.Rev}
		var page command.KeyList
		err := command.Decode(res.Body, &page)
		if len(page.Entries) > 0 {
			s.First = page.Entries[0]
		}
		return s, err
	})
}

// Turn reads the place of the [command.Turn] with this ID, which claims key.
func Turn(key string, id uint64) Query[command.TurnPlace] {
	return answeredBy[command.TurnPlace](command.Query{Kind: command.QueryTurn, Name: key, Seq: id})
}

// ElectionState is an election at one revision.
type ElectionState struct {
	Info command.LockInfo
	Rev  command.Rev // from where to watch
}

// Election is [Lock] for an election. One that was never used or is forgotten is vacant, and has had no epoch above
// Info.Last.
func Election(name string, candidates uint64) Query[ElectionState] {
	q := Lock(command.SpaceElection, name, candidates).Raw
	return converted(q, orNotFound, func(res command.Result) (s ElectionState, err error) {
		s.Rev = res.Rev
		if res.Code == command.NotFound {
			s.Info.Last = res.Token
			return s, nil
		}
		err = command.Decode(res.Body, &s.Info)
		return s, err
	})
}

// LastToken reads an upper limit of the tokens that a lock has had. A forgotten lock has that of all forgotten locks.
func LastToken(name string) Query[command.Token] {
	q := Lock(command.SpaceLock, name, 1).Raw
	return converted(q, orNotFound, func(res command.Result) (command.Token, error) { return res.Token, nil })
}

// WaitState is what has become of a [command.Acquire]. Neither Granted nor TooMany is set if it still waits, was
// cancelled or released, or if its session has ended.
type WaitState struct {
	Granted bool
	Token   command.Token // if Granted
	Grants  []byte        // if Granted: the Body of [command.EventGranted]

	TooMany bool
	Permits uint64 // if TooMany: how many the semaphore has
}

// Wait reads what has become of the request seq of a session. The replica counts at most so many places of the queue;
// 0 is all.
func Wait(space command.Space, name string, s command.SessionID, seq, places uint64) Query[WaitState] {
	q := command.Query{Kind: command.QueryWait, Space: space, Name: name, Session: s, Seq: seq, Limit: places}
	return converted(q, anyCode, func(res command.Result) (WaitState, error) {
		if res.Code == command.TooMany {
			return WaitState{TooMany: true, Permits: res.N}, nil
		}
		return WaitState{Granted: res.Code == command.OK, Token: res.Token, Grants: res.Body}, nil
	})
}
