package ask

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Summary describes the whole state, with at most so many names and queues of each kind.
func Summary(most uint64) Query[command.Summary] {
	return answeredBy[command.Summary](command.Query{Kind: command.QuerySummary, Limit: most})
}

// Lock describes a name, with at most so many holders and waiters. 0 is all.
func Lock(space command.Space, name string, owners uint64) Query[command.LockInfo] {
	return answeredBy[command.LockInfo](command.Query{Kind: command.QueryLock, Space: space, Name: name, Limit: owners})
}

// Locks lists a page of the names with a prefix that are in use.
func Locks(space command.Space, prefix, after string, limit uint64) Query[command.LockList] {
	q := command.Query{Kind: command.QueryLocks, Space: space, Name: prefix, After: after, Limit: limit}
	return answeredBy[command.LockList](q)
}

// Session reads whether a session is open. It renews nothing.
func Session(id command.SessionID) Query[command.SessionState] {
	return answeredBy[command.SessionState](command.Query{Kind: command.QuerySession, Session: id})
}

// Sessions lists a page of the sessions.
func Sessions(after command.SessionID, limit uint64) Query[command.SessionList] {
	return answeredBy[command.SessionList](command.Query{Kind: command.QuerySessions, Session: after, Limit: limit})
}

// Counters lists a page of the counters with a prefix.
func Counters(prefix, after string, limit uint64) Query[command.CounterList] {
	q := command.Query{Kind: command.QueryCounters, Name: prefix, After: after, Limit: limit}
	return answeredBy[command.CounterList](q)
}

// Limiters lists a page of the limiters with a prefix.
func Limiters(prefix, after string, limit uint64) Query[command.LimiterList] {
	q := command.Query{Kind: command.QueryLimiters, Name: prefix, After: after, Limit: limit}
	return answeredBy[command.LimiterList](q)
}

// Buckets lists a page of a limiter's keys from and including one, as they are refilled at now.
func Buckets(limiter, from string, limit uint64, now time.Time) Query[command.BucketList] {
	q := command.Query{Kind: command.QueryBuckets, Name: limiter, After: from, Limit: limit, N: uint64(now.UnixNano())}
	return answeredBy[command.BucketList](q)
}

// Key reads one key.
func Key(name string) Query[command.KeyEntry] {
	return answeredBy[command.KeyEntry](command.Query{Kind: command.QueryKey, Name: name})
}

// KeysFrom lists a page of the keys with a prefix, upwards from and including one.
func KeysFrom(prefix, from string, limit uint64) Query[command.KeyList] {
	return answeredBy[command.KeyList](command.Query{Kind: command.QueryRange, Name: prefix, After: from, Limit: limit})
}
