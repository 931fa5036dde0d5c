package command

import "github.com/clatter-go/clatter/internal/codec"

// CounterEntry is a counter in a list.
type CounterEntry struct {
	Name  string
	Value int64
}

// Fields implements [Message].
func (m *CounterEntry) Fields(k *codec.Coder) { k.String(&m.Name); k.Int64(&m.Value) }

// CounterList answers QueryCounters.
type CounterList struct {
	Counters []CounterEntry
	More     bool
}

// Fields implements [Message].
func (m *CounterList) Fields(k *codec.Coder) { codec.List(k, &m.Counters); k.Bool(&m.More) }

// LimiterEntry is a limiter in a list.
type LimiterEntry struct {
	Name    string
	Limit   Limit
	Buckets uint64
}

// Fields implements [Message].
func (m *LimiterEntry) Fields(k *codec.Coder) {
	k.String(&m.Name)
	m.Limit.Fields(k)
	k.Uint64(&m.Buckets)
}

// LimiterList answers QueryLimiters.
type LimiterList struct {
	Limiters []LimiterEntry
	More     bool
}

// Fields implements [Message].
func (m *LimiterList) Fields(k *codec.Coder) { codec.List(k, &m.Limiters); k.Bool(&m.More) }

// BucketEntry is a key of a limiter, with its tokens.
type BucketEntry struct {
	Key          string
	Free, Leased uint64
}

// Fields implements [Message].
func (m *BucketEntry) Fields(k *codec.Coder) {
	k.String(&m.Key)
	k.Uint64(&m.Free)
	k.Uint64(&m.Leased)
}

// BucketList answers QueryBuckets.
type BucketList struct {
	Limiter LimiterEntry
	Buckets []BucketEntry
	More    bool
}

// Fields implements [Message].
func (m *BucketList) Fields(k *codec.Coder) {
	m.Limiter.Fields(k)
	codec.List(k, &m.Buckets)
	k.Bool(&m.More)
}
