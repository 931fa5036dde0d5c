package machine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestAnyHistoryOfKeysIsThatOfAMap holds the store against a plain map: whatever
// transactions, expiries and ends of sessions do, a scan shows what the map has, each
// event is one change of it under the next revision, and what it says was there was.
//
// Seen to fail: a put that keeps its old lifetime, a put that loses Created, a
// condition that lets older revisions through, an ephemeral key of a closed session or
// one that stays filed under its former session, due that expires what is due later,
// a number appended twice, Last on each change; in a scan between whose pages something
// changes: what was deleted, what was changed, a directory that is empty now.
func TestAnyHistoryOfKeysIsThatOfAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &shadow{m: New(), rev: 1, keys: map[string]shadowKey{}, seqs: map[SessionID]uint64{}, appended: map[string]int{}}
		w.open(t)
		w.open(t)
		t.Repeat(map[string]func(*rapid.T){
			"open":     w.open,
			"txn":      w.txn,
			"txn more": w.txn,
			"close": func(t *rapid.T) {
				s := rapid.SampledFrom(w.sessions).Draw(t, "session")
				w.seqs[s]++
				w.apply(t, Cmd{Session: s, Seq: w.seqs[s], Op: OpCloseSession})
			},
			"time": func(t *rapid.T) {
				w.clock += uint64(rapid.IntRange(0, 5).Draw(t, "ns"))
				w.apply(t, Cmd{Op: OpTick})
			},
			"restore": func(t *rapid.T) {
				m := New()
				require.NoError(t, m.Restore(w.m.Encode()))
				w.m = m
			},
			"page": w.page,
			"":     w.compare,
		})
	})
}

type shadow struct {
	m        *Machine
	clock    uint64
	rev      Rev
	nonce    uint64
	sessions []SessionID
	seqs     map[SessionID]uint64
	closed   []SessionID
	keys     map[string]shadowKey
	appended map[string]int

	scan    *Query // under way while all the rest happens
	scanned Scanned
}

type shadowKey struct {
	KeyEntry
	due uint64
}

func (w *shadow) open(t *rapid.T) {
	w.nonce++
	r := w.apply(t, Cmd{Op: OpOpenSession, Body: Encode(&OpenSession{TTL: 1 << 50, Node: "n", Nonce: w.nonce})})
	w.sessions = append(w.sessions, SessionID(r.N))
}

func (w *shadow) txn(t *rapid.T) {
	key := func() string {
		return rapid.SampledFrom([]string{"a", "b", "d/", "d/x", "d/e/1", "d/e/2", "d/e", "d/e!", "d/e0"}).Draw(t, "key")
	}
	c := &Txn{}
	for range rapid.IntRange(0, 4).Draw(t, "ops") {
		op := KeyOp{Kind: KeyOpKind(rapid.IntRange(1, 3).Draw(t, "kind")), Key: key(), Value: []byte(rapid.StringN(1, 3, 3).Draw(t, "value")), WantOld: rapid.Bool().Draw(t, "old")}
		op.TTL = uint64(rapid.SampledFrom([]int{0, 0, 3, 7}).Draw(t, "ttl"))
		if rapid.IntRange(0, 3).Draw(t, "ephemeral") == 0 {
			op.Session = rapid.SampledFrom(w.sessions).Draw(t, "of")
		}
		c.Ops = append(c.Ops, op)
	}
	for range rapid.IntRange(0, 2).Draw(t, "checks") {
		k := key()
		c.Checks = append(c.Checks, Check{k, w.keys[k].Rev + Rev(rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(t, "off"))})
	}
	s := rapid.SampledFrom(w.sessions).Draw(t, "session")
	w.seqs[s]++
	refused := slices.Contains(w.closed, s)
	for _, op := range c.Ops {
		refused = refused || slices.Contains(w.closed, op.Session)
	}
	for _, k := range c.Checks {
		refused = refused || w.keys[k.Key].Rev != k.Rev
	}
	r := w.apply(t, Cmd{Session: s, Seq: w.seqs[s], Op: OpTxn, Body: Encode(c)})
	require.Equal(t, refused, r.Code != OK)
	if refused {
		return
	}
	var answer TxnAnswer
	require.NoError(t, Decode(r.Body, &answer))
	w.judge(t, c, &answer)
}

// judge checks the answer against the keys as the events left them.
func (w *shadow) judge(t *rapid.T, c *Txn, answer *TxnAnswer) {
	require.Len(t, answer.Done, len(c.Ops))
	for i, op := range c.Ops {
		d := answer.Done[i]
		require.Equal(t, op.WantOld && d.HadOld, d.HadOld)
		if op.Kind == KeyAppend {
			w.appended[op.Key]++
			require.Equal(t, fmt.Sprintf("%s%020d", op.Key, w.appended[op.Key]), d.Key)
		}
		overwritten := slices.ContainsFunc(answer.Done[i+1:], func(o KeyDone) bool { return o.Key == d.Key })
		if op.Kind == KeyDelete || overwritten {
			continue
		}
		now := w.keys[d.Key]
		require.Equal(t, d.Rev, now.Rev)
		require.Equal(t, op.Value, now.Value)
		require.Equal(t, op.Session, now.Session)
		if op.TTL > 0 {
			now.due = w.clock + op.TTL
			w.keys[d.Key] = now
		}
	}
}

func (w *shadow) apply(t *rapid.T, c Cmd) Result {
	out, err := applyUnderView(t, w.m, w.m.applied+1, 1, AppendEntry(nil, Stamp{Clock: w.clock}, [][]byte{Encode(&c)}))
	require.NoError(t, err)
	r := out.Answers[0].Result
	changes := 0
	for i := range out.Events {
		switch e := &out.Events[i]; e.Kind {
		case EventClosed:
			w.closed = append(w.closed, e.Session)
		case EventPut, EventDelete:
			w.changed(t, e)
			if changes++; c.Op == OpTxn {
				require.Equal(t, e.Rev == r.Rev, e.Last)
			} else {
				require.True(t, e.Last)
			}
		}
	}
	if c.Op == OpTxn && r.Code == OK {
		require.Equal(t, changes == 0, r.Rev == 0)
	}
	return r
}

// changed follows one event.
func (w *shadow) changed(t *rapid.T, e *Event) {
	var c Change
	require.NoError(t, Decode(e.Body, &c))
	w.rev++
	require.Equal(t, w.rev, e.Rev)
	require.Equal(t, w.rev, c.Entry.Rev)
	before, had := w.keys[e.Name]
	require.Equal(t, had, c.HadPrev)
	require.Equal(t, before.KeyEntry, c.Prev)
	if e.Kind == EventDelete {
		over := before.due != 0 && before.due <= w.clock || slices.Contains(w.closed, before.Session)
		require.Equal(t, over, c.Expired)
		delete(w.keys, e.Name)
		return
	}
	if had {
		require.Equal(t, before.Created, c.Entry.Created)
	} else {
		require.Equal(t, e.Rev, c.Entry.Created)
	}
	w.keys[e.Name] = shadowKey{KeyEntry: c.Entry}
}

// compare looks for what should be gone, and reads everything in pages.
func (w *shadow) compare(t *rapid.T) {
	require.NoError(t, w.m.Check())
	for key, e := range w.keys {
		require.True(t, e.due == 0 || e.due > w.clock, "%q has outlived its time", key)
		require.NotContains(t, w.closed, e.Session, "%q has outlived its session", key)
	}
	q := Query{Kind: QueryScan, Name: rapid.SampledFrom([]string{"", "d/"}).Draw(t, "prefix"), Limit: uint64(rapid.IntRange(1, 3).Draw(t, "limit"))}
	var all Scanned
	for w.read(t, &q, &all) {
	}
	require.Equal(t, w.below(&q), slices.Collect(all.Drain()))
}

// page reads one page of a scan that lasts while everything changes.
func (w *shadow) page(t *rapid.T) {
	if w.scan == nil {
		w.scanned = Scanned{}
		w.scan = &Query{Kind: rapid.SampledFrom([]QueryKind{QueryScan, QueryChildren}).Draw(t, "kind"), Name: rapid.SampledFrom([]string{"", "d/", "d/e/"}).Draw(t, "prefix")}
	}
	w.scan.Limit = uint64(rapid.IntRange(1, 3).Draw(t, "limit"))
	if !w.read(t, w.scan, &w.scanned) {
		require.Equal(t, w.below(w.scan), slices.Collect(w.scanned.Drain()))
		w.scan = nil
	}
}

func (w *shadow) read(t *rapid.T, q *Query, all *Scanned) (more bool) {
	r := w.m.Query(q)
	require.Equal(t, OK, r.Code)
	require.Equal(t, w.rev, r.Rev)
	var page KeyList
	require.NoError(t, Decode(r.Body, &page))
	require.LessOrEqual(t, len(page.Entries)+len(page.Gone), int(q.Limit))
	after, more, err := all.Add(r.Body)
	require.NoError(t, err)
	require.Equal(t, []any{page.After, page.More}, []any{after, more})
	q.After, q.Rev = page.After, r.Rev
	return page.More
}

// below is what a scan is to find.
func (w *shadow) below(q *Query) []KeyEntry {
	found := map[string]KeyEntry{}
	for key, e := range w.keys {
		rest, in := strings.CutPrefix(key, q.Name)
		name, _, deep := strings.Cut(rest, "/")
		switch {
		case !in || q.Kind == QueryChildren && rest == "":
		case q.Kind == QueryChildren && deep:
			found[q.Name+name+"/"] = KeyEntry{Key: q.Name + name + "/"}
		default:
			found[key] = e.KeyEntry
		}
	}
	all := slices.Collect(maps.Values(found))
	slices.SortFunc(all, func(a, b KeyEntry) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

func TestATransactionHasBounds(t *testing.T) {
	many := func(n int) []KeyOp { return slices.Repeat([]KeyOp{{Kind: KeyPut, Key: "k"}}, n) }
	for name, c := range map[string]struct {
		txn Txn
		ok  bool
	}{
		"128 operations":        {Txn{Ops: many(128)}, true},
		"129 operations":        {Txn{Ops: many(129)}, false},
		"129 checks":            {Txn{Checks: make([]Check, 129)}, false},
		"no key":                {Txn{Ops: []KeyOp{{Kind: KeyPut}}}, false},
		"no directory":          {Txn{Ops: []KeyOp{{Kind: KeyAppend}}}, false},
		"longest key":           {Txn{Ops: []KeyOp{{Kind: KeyPut, Key: strings.Repeat("k", 1024)}}}, true},
		"longer key":            {Txn{Ops: []KeyOp{{Kind: KeyDelete, Key: strings.Repeat("k", 1025)}}}, false},
		"longest directory":     {Txn{Ops: []KeyOp{{Kind: KeyAppend, Key: strings.Repeat("k", 1004)}}}, true},
		"longer directory":      {Txn{Ops: []KeyOp{{Kind: KeyAppend, Key: strings.Repeat("k", 1005)}}}, false},
		"largest value":         {Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: make([]byte, 1<<20)}}}, true},
		"larger value":          {Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: make([]byte, 1<<20+1)}}}, false},
		"two values, too large": {Txn{Ops: []KeyOp{{Kind: KeyPut, Key: "k", Value: make([]byte, 1<<20)}, {Kind: KeyPut, Key: "l", Value: []byte("v")}}}, false},
		"unknown operation":     {Txn{Ops: []KeyOp{{Kind: 9, Key: "k"}}}, false},
	} {
		l := newLoad(t)
		s := l.open(1)[0]
		before := Encode(keysOnly{l.m})
		l.add(Cmd{Session: s, Seq: 1, Op: OpTxn}, &c.txn)
		r := l.apply(l.entry()).Answers[0].Result
		require.Equal(t, c.ok, r.Code == OK, "%s: %d %s", name, r.Code, r.Body)
		if !c.ok {
			require.Equal(t, Invalid, r.Code, name)
			require.Equal(t, before, Encode(keysOnly{l.m}), name)
		}
	}
}

type keysOnly struct{ m *Machine }

func (k keysOnly) fields(c *coder) { k.m.keys.fields(c) }

func TestAPageOfAScanHasAtMostOneMiB(t *testing.T) {
	l := newLoad(t)
	s := l.open(1)[0]
	for i := range uint64(5) {
		l.add(Cmd{Session: s, Seq: i + 1, Op: OpTxn}, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: fmt.Sprint(i), Value: make([]byte, 400<<10)}}})
		l.apply(l.entry())
	}
	var page KeyList
	q := Query{Kind: QueryScan}
	var sizes []int
	for page.More = true; page.More; q.After = page.After {
		r := l.m.Query(&q)
		require.NoError(t, Decode(r.Body, &page))
		sizes = append(sizes, len(page.Entries))
		q.Rev = r.Rev
	}
	require.Equal(t, []int{2, 2, 1}, sizes)
}

// BenchmarkScanAPage reads 100 keys from the middle of few and of many.
func BenchmarkScanAPage(b *testing.B) {
	for _, n := range []int{1000, 100_000} {
		b.Run(fmt.Sprintf("%d keys", n), func(b *testing.B) {
			k := newKeys()
			for i := range n {
				k.link(&record{KeyEntry: KeyEntry{Key: fmt.Sprintf("key/%07d", i), Value: []byte("value"), Rev: 1, Created: 1}})
			}
			q := &Query{Kind: QueryScan, Name: "key/", After: fmt.Sprintf("key/%07d", n/2), Limit: 100}
			b.ReportAllocs()
			for b.Loop() {
				if r := k.scan(q, &history{}, nil, 1); r.Code != OK {
					b.Fatal(r.Code)
				}
			}
		})
	}
}

// BenchmarkApplyPut is one put of 256 bytes over one of 1 000 keys; an entry has 64.
func BenchmarkApplyPut(b *testing.B) {
	for _, v := range []uint64{1, 2} {
		for _, keys := range []uint64{1000, 100_000} {
			b.Run(fmt.Sprintf("version=%d/keys=%d", v, keys), func(b *testing.B) { benchmarkPut(b, v, keys) })
		}
	}
}

func benchmarkPut(b *testing.B, version, keys uint64) {
	l := newLoad(b)
	s := l.open(1)[0]
	l.add(Cmd{Op: OpVersion}, &SetVersion{To: version})
	value := make([]byte, 256)
	var seq uint64
	b.ReportAllocs()
	for b.Loop() {
		seq++
		l.add(Cmd{Session: s, Seq: seq, Floor: seq, Op: OpTxn}, &Txn{Ops: []KeyOp{{Kind: KeyPut, Key: fmt.Sprint("key/", seq*7919%keys), Value: value}}})
		if seq%64 == 0 {
			l.apply(l.entry())
		}
	}
}
