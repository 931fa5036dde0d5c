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

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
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
	testsize.Large(t)
	rapid.Check(t, func(t *rapid.T) {
		w := &shadow{m: drawMachine(t), rev: 1, keys: map[string]shadowKey{}, seqs: map[command.SessionID]uint64{}, appended: map[string]int{}}
		w.open(t)
		w.open(t)
		t.Repeat(map[string]func(*rapid.T){
			"open":     w.open,
			"txn":      w.txn,
			"txn more": w.txn,
			"close": func(t *rapid.T) {
				s := rapid.SampledFrom(w.sessions).Draw(t, "session")
				w.seqs[s]++
				w.apply(t, command.Cmd{Session: s, Seq: w.seqs[s], Op: command.OpCloseSession})
			},
			"time": func(t *rapid.T) {
				w.clock += uint64(rapid.IntRange(0, 5).Draw(t, "ns"))
				w.apply(t, command.Cmd{Op: command.OpTick})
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
	rev      command.Rev
	nonce    uint64
	sessions []command.SessionID
	seqs     map[command.SessionID]uint64
	closed   []command.SessionID
	keys     map[string]shadowKey
	appended map[string]int

	scan    *command.Query // under way while all the rest happens
	scanned command.Scanned
}

type shadowKey struct {
	command.KeyEntry
	due uint64
}

func (w *shadow) open(t *rapid.T) {
	w.nonce++
	r := w.apply(t, command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 1 << 50, Node: "n", Nonce: w.nonce})})
	w.sessions = append(w.sessions, command.SessionID(r.N))
}

func (w *shadow) txn(t *rapid.T) {
	key := func() string {
		return rapid.SampledFrom([]string{"a", "b", "d/", "d/x", "d/e/1", "d/e/2", "d/e", "d/e!", "d/e0"}).Draw(t, "key")
	}
	c := &command.Txn{}
	for range rapid.IntRange(0, 4).Draw(t, "ops") {
		op := command.KeyOp{Kind: command.KeyOpKind(rapid.IntRange(1, 3).Draw(t, "kind")), Key: key(), Value: []byte(rapid.StringN(1, 3, 3).Draw(t, "value")), WantOld: rapid.Bool().Draw(t, "old")}
		op.TTL = uint64(rapid.SampledFrom([]int{0, 0, 3, 7}).Draw(t, "ttl"))
		if rapid.IntRange(0, 3).Draw(t, "ephemeral") == 0 {
			op.Session = rapid.SampledFrom(w.sessions).Draw(t, "of")
		}
		c.Ops = append(c.Ops, op)
	}
	for range rapid.IntRange(0, 2).Draw(t, "checks") {
		k := key()
		c.Checks = append(c.Checks, command.Check{Key: k, Rev: w.keys[k].Rev + command.Rev(rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(t, "off"))})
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
	r := w.apply(t, command.Cmd{Session: s, Seq: w.seqs[s], Op: command.OpTxn, Body: command.Encode(c)})
	require.Equal(t, refused, r.Code != command.OK)
	if refused {
		return
	}
	var answer command.TxnAnswer
	require.NoError(t, command.Decode(r.Body, &answer))
	w.judge(t, c, &answer)
}

// judge checks the answer against the keys as the events left them.
func (w *shadow) judge(t *rapid.T, c *command.Txn, answer *command.TxnAnswer) {
	require.Len(t, answer.Done, len(c.Ops))
	for i, op := range c.Ops {
		d := answer.Done[i]
		require.Equal(t, op.WantOld && d.HadOld, d.HadOld)
		if op.Kind == command.KeyAppend {
			w.appended[op.Key]++
			require.Equal(t, fmt.Sprintf("%s%020d", op.Key, w.appended[op.Key]), d.Key)
		}
		overwritten := slices.ContainsFunc(answer.Done[i+1:], func(o command.KeyDone) bool { return o.Key == d.Key })
		if op.Kind == command.KeyDelete || overwritten {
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

func (w *shadow) apply(t *rapid.T, c command.Cmd) command.Result {
	out, err := applyUnderView(t, w.m, w.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: w.clock}, [][]byte{command.Encode(&c)}))
	require.NoError(t, err)
	r := out.Answers[0].Result
	changes := 0
	for i := range out.Events {
		switch e := &out.Events[i]; e.Kind {
		case command.EventClosed:
			w.closed = append(w.closed, e.Session)
		case command.EventPut, command.EventDelete:
			w.changed(t, e)
			if changes++; c.Op == command.OpTxn {
				require.Equal(t, e.Rev == r.Rev, e.Last)
			} else {
				require.True(t, e.Last)
			}
		}
	}
	if c.Op == command.OpTxn && r.Code == command.OK {
		require.Equal(t, changes == 0, r.Rev == 0)
	}
	return r
}

// changed follows one event.
func (w *shadow) changed(t *rapid.T, e *command.Event) {
	var c command.Change
	require.NoError(t, command.Decode(e.Body, &c))
	w.rev++
	require.Equal(t, w.rev, e.Rev)
	require.Equal(t, w.rev, c.Entry.Rev)
	before, had := w.keys[e.Name]
	require.Equal(t, had, c.HadPrev)
	require.Equal(t, before.KeyEntry, c.Prev)
	if e.Kind == command.EventDelete {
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
	q := command.Query{Kind: command.QueryScan, Name: rapid.SampledFrom([]string{"", "d/"}).Draw(t, "prefix"), Limit: uint64(rapid.IntRange(1, 3).Draw(t, "limit"))}
	var all command.Scanned
	for w.read(t, &q, &all) {
	}
	require.Equal(t, w.below(&q), slices.Collect(all.Drain()))
}

// page reads one page of a scan that lasts while everything changes.
func (w *shadow) page(t *rapid.T) {
	if w.scan == nil {
		w.scanned = command.Scanned{}
		w.scan = &command.Query{Kind: rapid.SampledFrom([]command.QueryKind{command.QueryScan, command.QueryChildren}).Draw(t, "kind"), Name: rapid.SampledFrom([]string{"", "d/", "d/e/"}).Draw(t, "prefix")}
	}
	w.scan.Limit = uint64(rapid.IntRange(1, 3).Draw(t, "limit"))
	if !w.read(t, w.scan, &w.scanned) {
		require.Equal(t, w.below(w.scan), slices.Collect(w.scanned.Drain()))
		w.scan = nil
	}
}

func (w *shadow) read(t *rapid.T, q *command.Query, all *command.Scanned) (more bool) {
	r := w.m.Query(q)
	require.Equal(t, command.OK, r.Code)
	require.Equal(t, w.rev, r.Rev)
	var page command.KeyList
	require.NoError(t, command.Decode(r.Body, &page))
	require.LessOrEqual(t, len(page.Entries)+len(page.Gone), int(q.Limit))
	after, more, err := all.Add(r.Body)
	require.NoError(t, err)
	require.Equal(t, []any{page.After, page.More}, []any{after, more})
	q.After, q.Rev = page.After, r.Rev
	return page.More
}

// below is what a scan is to find.
func (w *shadow) below(q *command.Query) []command.KeyEntry {
	found := map[string]command.KeyEntry{}
	for key, e := range w.keys {
		rest, in := strings.CutPrefix(key, q.Name)
		name, _, deep := strings.Cut(rest, "/")
		switch {
		case !in || q.Kind == command.QueryChildren && rest == "":
		case q.Kind == command.QueryChildren && deep:
			found[q.Name+name+"/"] = command.KeyEntry{Key: q.Name + name + "/"}
		default:
			found[key] = e.KeyEntry
		}
	}
	all := slices.Collect(maps.Values(found))
	slices.SortFunc(all, func(a, b command.KeyEntry) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

func TestATransactionHasBounds(t *testing.T) {
	many := func(n int) []command.KeyOp {
		return slices.Repeat([]command.KeyOp{{Kind: command.KeyPut, Key: "k"}}, n)
	}
	for name, c := range map[string]struct {
		txn command.Txn
		ok  bool
	}{
		"128 operations":        {command.Txn{Ops: many(128)}, true},
		"129 operations":        {command.Txn{Ops: many(129)}, false},
		"129 checks":            {command.Txn{Checks: make([]command.Check, 129)}, false},
		"no key":                {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut}}}, false},
		"no directory":          {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyAppend}}}, false},
		"longest key":           {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: strings.Repeat("k", 1024)}}}, true},
		"longer key":            {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: strings.Repeat("k", 1025)}}}, false},
		"longest directory":     {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyAppend, Key: strings.Repeat("k", 1004)}}}, true},
		"longer directory":      {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyAppend, Key: strings.Repeat("k", 1005)}}}, false},
		"largest value":         {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, 1<<20)}}}, true},
		"larger value":          {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, 1<<20+1)}}}, false},
		"two values, too large": {command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, 1<<20)}, {Kind: command.KeyPut, Key: "l", Value: []byte("v")}}}, false},
		"unknown operation":     {command.Txn{Ops: []command.KeyOp{{Kind: 9, Key: "k"}}}, false},
	} {
		l := newLoad(t)
		s := l.open(1)[0]
		before := command.Encode(keysOnly{l.m})
		l.add(command.Cmd{Session: s, Seq: 1, Op: command.OpTxn}, &c.txn)
		r := l.apply(l.entry()).Answers[0].Result
		require.Equal(t, c.ok, r.Code == command.OK, "%s: %d %s", name, r.Code, r.Body)
		if !c.ok {
			require.Equal(t, command.Invalid, r.Code, name)
			require.Equal(t, before, command.Encode(keysOnly{l.m}), name)
		}
	}
}

type keysOnly struct{ m *Machine }

func (k keysOnly) Fields(c *codec.Coder) { k.m.keys.Fields(c) }

func TestAPageOfAScanHasAtMostOneMiB(t *testing.T) {
	l := newLoad(t)
	s := l.open(1)[0]
	for i := range uint64(5) {
		l.add(command.Cmd{Session: s, Seq: i + 1, Op: command.OpTxn}, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint(i), Value: make([]byte, 400<<10)}}})
		l.apply(l.entry())
	}
	var page command.KeyList
	q := command.Query{Kind: command.QueryScan}
	var sizes []int
	for page.More = true; page.More; q.After = page.After {
		r := l.m.Query(&q)
		require.NoError(t, command.Decode(r.Body, &page))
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
				k.byName.Add(&record{KeyEntry: command.KeyEntry{Key: fmt.Sprintf("key/%07d", i), Value: []byte("value"), Rev: 1, Created: 1}})
			}
			q := &command.Query{Kind: command.QueryScan, Name: "key/", After: fmt.Sprintf("key/%07d", n/2), Limit: 100}
			b.ReportAllocs()
			for b.Loop() {
				if r := k.scan(q, &history{}, nil, 1); r.Code != command.OK {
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
	l.add(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version})
	value := make([]byte, 256)
	var seq uint64
	b.ReportAllocs()
	for b.Loop() {
		seq++
		l.add(command.Cmd{Session: s, Seq: seq, Floor: seq, Op: command.OpTxn}, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint("key/", seq*7919%keys), Value: value}}})
		if seq%64 == 0 {
			l.apply(l.entry())
		}
	}
}
