package wire

import (
	"database/sql"
	"encoding/json"
	"math"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/clatter-go/clatter/internal/test/kit/valuetest"
)

func inZone(offset int) time.Time { return time.Unix(1e9, 5).In(time.FixedZone("", offset)) }

func TestATimeKeepsItsZoneWhereverItIs(t *testing.T) {
	type event struct {
		At   time.Time
		More any
	}
	type pair struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads its tag
		From, To time.Time
	}
	east, west, utc, local := inZone(49500), inZone(-34200), inZone(0).UTC(), inZone(0).Local()
	for _, v := range []any{
		east, utc, local, &west, inZone(3601), time.Time{},
		[]time.Time{east, {}, east, utc, local, west, west},
		event{east, west}, []event{{}, {west, []any{utc, east}}}, map[int]event{1: {At: east}, 2: {At: west}, 3: {At: utc}},
		map[string]any{"a": east, "b": west, "c": map[string]any{"d": utc}}, map[time.Time]*time.Time{utc: &west},
		pair{From: east, To: west}, [2]sql.NullTime{{Time: west, Valid: true}},
	} {
		got := reflect.New(reflect.TypeOf(v))
		require.NoError(t, UnmarshalValue(valueBytes(t, v), got.Interface()))
		require.Equal(t, v, got.Elem().Interface())
	}

	arrives(t, struct{ Skipped, At time.Time }{east, west}, event{At: west})
	arrives(t, event{At: east}, map[string]any{"At": east, "More": nil})
	require.JSONEq(t, `{"At":{"$time":"2001-09-09T15:31:40.000000005+13:45"},"More":{"$time":"2001-09-09T01:46:40.000000005Z"}}`,
		string(Print(valueBytes(t, event{east, inZone(3601)}))))
}

func TestALocalTimeKeepsItsOffsetOnAMachineInAnotherZone(t *testing.T) {
	now := time.Unix(1e9, 0)
	_, offset := now.Zone()
	require.Equal(t, zone(offset), parseZones(translated(t, struct{ At time.Time }{now}).zones).of(0))
	require.Equal(t, now.Format(time.RFC3339), zone(offset).apply(now.In(time.FixedZone("", offset+3600))).Format(time.RFC3339))
}

func translated(t *testing.T, v any) translation {
	t.Helper()
	p, err := parse(valueBytes(t, v))
	require.NoError(t, err)
	return translate(p, nil, forPrinting)
}

func TestMarshalWithoutTrailerKeepsTheNotesOfStructs(t *testing.T) {
	type noted struct {
		At time.Time `json:"due"`
	}
	b, err := MarshalWithoutTrailer(noted{inZone(60)}, math.MaxInt)
	require.NoError(t, err)
	require.Equal(t, valueBytes(t, noted{inZone(60)}), b)
	require.NotEqual(t, Plain(b), b)

	b, err = MarshalWithoutTrailer(inZone(60), math.MaxInt)
	require.NoError(t, err)
	require.Equal(t, Plain(b), b)
	require.NotEqual(t, valueBytes(t, inZone(60)), b)
}

func TestNotesCountAgainstTheLimits(t *testing.T) {
	v := struct{ At time.Time }{inZone(60)}
	_, err := MarshalValue(v, len(valueBytes(t, v))-1)
	require.ErrorIs(t, err, ErrTooLarge)
	_, err = MarshalValue(struct {
		At   time.Time
		List []bool
	}{inZone(60), make([]bool, MaxElements-4)}, math.MaxInt)
	require.ErrorIs(t, err, ErrTooLarge)
}

func TestAnIntegerInAnInterfaceIsAnInt64(t *testing.T) {
	type holder struct{ Any any }
	sent := []any{5, -200, 70_000, uint64(math.MaxUint64), 2.0, map[int]uint8{1: 2}, holder{int16(3)}}
	want := []any{int64(5), int64(-200), int64(70_000), uint64(math.MaxUint64), 2.0, map[any]any{int64(1): int64(2)}, map[string]any{"Any": int64(3)}}
	arrives(t, sent, want)
	arrives(t, map[int]*holder{1: {sent}}, map[int]*holder{1: {want}})
}

func TestAnEmbeddedNilPointerStaysNil(t *testing.T) {
	type Audit struct {
		By   string
		Tags []string
	}
	type Labels struct{ Names []string }
	type record struct {
		*Audit
		*Labels
		ID int
	}
	all := []record{{ID: 1}, {&Audit{By: "ada"}, &Labels{}, 2}, {}}
	arrives(t, all, all)
	arrives(t, map[string]record{"a": {}}, map[string]record{"a": {}})
	arrives(t, record{ID: 1}, map[string]any{"ID": int64(1)})
}

func TestATypeThatWouldNotArriveWholeIsRefusedWithItsStep(t *testing.T) {
	type foreign struct {
		Name  string
		cache int //nolint:unused // it would be lost
	}
	type hidden struct {
		Hash string `json:"-"`
	}
	for want, v := range map[string]any{
		`foreign.cache is unexported, so it would be lost: export it, or tag it with msgpack:"-"`: foreign{},
		`hidden.Hash has json:"-"`: []*hidden{},
		`or with msgpack:"Hash"`:   struct{ hidden }{},
		`the key of`:               map[foreign]int{},
		`msgpack:",partial"`:       struct{ F foreign }{},
		`.Int64.v is unexported`:   struct{ atomic.Int64 }{},
		`.Map.m is unexported`:     struct{ sync.Map }{},
		`}.n is unexported`: struct {
			*durationpb.Duration
			n int
		}{},
	} {
		require.ErrorContains(t, Travels(reflect.TypeOf(v)), want)
		_, err := MarshalValue([]any{v}, math.MaxInt)
		require.ErrorContains(t, err, want, "in an interface")
	}

	type accounted struct {
		sync.Mutex
		foreign `msgpack:",partial"`
		Cache   int    `json:"-" msgpack:"-"`
		Hash    string `json:"-" msgpack:"Hash"`
		Any     any    `msgpack:",partial"`
	}
	require.NoError(t, Travels(reflect.TypeFor[accounted]()))
	arrives(t, &accounted{Name: "a", Cache: 1, Hash: "h", Any: foreign{}},
		&accounted{Name: "a", Hash: "h", Any: map[string]any{"Name": ""}})
}

func TestTheTypesOfLibrariesArriveWholeWithoutATag(t *testing.T) {
	type all struct {
		Wait   *durationpb.Duration
		Addr   netip.Addr
		Net    netip.Prefix
		Peer   netip.AddrPort
		Link   url.URL
		Links  map[string]*url.URL
		Name   sql.Null[string]
		Seen   sql.NullTime
		Raw    json.RawMessage
		Big    big.Int
		Bigger *big.Int
		Ratio  *big.Rat
	}
	link := url.URL{Scheme: "https", User: url.UserPassword("ada", "x"), Host: "example.com", Path: "/a b", RawQuery: "c=d"}
	sent := &all{
		durationpb.New(time.Hour), netip.MustParseAddr("fe80::1%eth0"), netip.MustParsePrefix("10.0.0.0/8"), netip.MustParseAddrPort("[::1]:80"),
		link, map[string]*url.URL{"a": &link}, sql.Null[string]{Valid: true}, sql.NullTime{Time: inZone(60), Valid: true},
		json.RawMessage(`{"b": 1.50}`), *big.NewInt(-7), new(big.Int).Lsh(big.NewInt(1), 90), big.NewRat(1, 3),
	}
	require.NoError(t, Travels(reflect.TypeOf(sent)))
	arrives(t, sent, sent)
}

func TestAValueOfAnotherTypeIsRefused(t *testing.T) {
	type email struct{ To string }
	type cleanup struct{ Prefix string }
	type sparse struct {
		Prefix string `msgpack:",omitempty"`
	}
	type retiring struct {
		Prefix string
		To     string `msgpack:"-"`
	}
	for _, c := range []struct {
		sent, into        any
		consumed, staying bool // it is refused as such a value
	}{
		{email{"a"}, new(cleanup), true, true},
		{email{}, new(*cleanup), true, true},
		{[]email{{"a"}}, new([]cleanup), true, true},
		{map[int]email{1: {"a"}}, new(map[int]cleanup), true, true},
		{email{"a"}, new(sparse), true, false},
		{email{}, new(sparse), false, false},
		{email{"a"}, new(retiring), false, false},
		{email{"a"}, new(struct{}), false, false},
		{struct{}{}, new(cleanup), false, false},
		{struct{ Inner email }{email{"a"}}, new(struct{ Inner cleanup }), false, false},
	} {
		for refused, err := range map[*bool]error{
			&c.consumed: UnmarshalPayload(valueBytes(t, c.sent), c.into), &c.staying: UnmarshalValue(valueBytes(t, c.sent), c.into),
		} {
			if *refused {
				require.ErrorIs(t, err, ErrOtherType, "%#v into %T", c.sent, c.into)
			} else {
				require.NoError(t, err, "%#v into %T", c.sent, c.into)
			}
		}
	}
}

func TestARandomValueArrivesWholeAndIsPassedOnWholeOrRefused(t *testing.T) {
	passed, plain := 0, 0
	for seed := range 1500 {
		s := valuetest.New(seed)
		typ := s.Type(s.IntN(4))
		sent, want := s.Value(typ).Addr().Interface(), reflect.New(typ).Interface()
		stored, err := MarshalValue(sent, math.MaxInt)
		if err != nil || Travels(typ) != nil {
			continue
		}
		require.NoError(t, UnmarshalPayload(stored, want), "seed %d", seed)
		require.ElementsMatch(t, zonesOf(t, sent), zonesOf(t, want), "seed %d", seed)

		for _, doc := range [][]byte{Print(stored), s.Reformatted(Print(stored))} {
			got := reflect.New(typ)
			if n := natureOf(typ); UnmarshalPayload(KeepJSON(doc, 1<<20), got.Interface()) != nil {
				notItsText := strings.Contains(string(Print(stored)), `"ABCD"`) // the bytes of an address, which UnmarshalText refuses
				require.True(t, n.guarded || n.twoForms || n.open || notItsText, "seed %d: a plain type refuses %s", seed, doc)
				continue
			}
			require.True(t, same(reflect.ValueOf(want).Elem(), got.Elem()), "seed %d: %s arrived as %s", seed, doc, Print(valueBytes(t, got.Interface())))
			passed++
		}

		printed, err := ConvertPrinted(Print(stored), true)
		require.NoError(t, err)
		got := reflect.New(typ).Interface()
		require.NoError(t, UnmarshalPayload(printed, got), "seed %d: %s", seed, Print(stored))
		require.Equal(t, Canonical(valueBytes(t, want)), Canonical(valueBytes(t, got)), "seed %d", seed)
		plain++
	}
	require.Greater(t, plain, 1300)
	require.Greater(t, passed, 1300)
}

// zonesOf returns the zones of the times in v that are not zero.
func zonesOf(t *testing.T, v any) (found []zone) {
	t.Helper()
	tr := translated(t, v)
	for c := (cursor{rest: tr.body}); len(c.rest) > 0; {
		if token, _ := c.next(); hasZone(token) {
			found = append(found, parseZones(tr.zones).of(c.times-1))
		}
	}
	return found
}

func FuzzAnyStoredValueIsSafeToReadAndRewrite(f *testing.F) {
	type inner struct {
		At  time.Time `json:"due"`
		Any any
	}
	type target struct {
		*SeededBase
		List  []inner
		ByKey map[string]*inner
		Pair  seededList
	}
	sample := target{List: []inner{{inZone(60), []any{inZone(0)}}}, ByKey: map[string]*inner{"a": {}}}
	for _, v := range []any{sample, inZone(60), map[string]any{"list": []any{map[string]any{"due": inZone(60), "x": 1}}}} {
		b, err := MarshalValue(v, math.MaxInt)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Add(KeepJSON([]byte(`{"List":[{"At":{"$time":"2030-01-02T15:04:05+02:00"}}]}`), 1000))

	f.Fuzz(func(t *testing.T, b []byte) {
		require.True(t, json.Valid(Print(b)))
		Canonical(b)
		var v target
		if err := UnmarshalValue(b, &v); err != nil {
			require.NotContains(t, err.Error(), "runtime error: index")
			return
		}
		v.List = append(v.List, inner{})
		if next, err := MarshalValue(&v, math.MaxInt); err == nil {
			if kept, err := KeepUnknown(b, next, reflect.TypeOf(v), math.MaxInt); err == nil {
				require.NoError(t, UnmarshalValue(kept, new(target)))
			}
		}
	})
}

func BenchmarkAValueAgainstPlainMsgpack(b *testing.B) {
	type line struct {
		SKU      string `json:"article"`
		Quantity int
		Due      time.Time
	}
	type plainLine struct {
		SKU      string
		Quantity int
	}
	lines := make([]line, 1000)
	for i := range lines {
		lines[i] = line{"SKU-1000", i, inZone(3600 * (i / 500))}
	}

	for name, v := range map[string]any{
		"plain": &plainLine{"SKU-1000", 2}, "plain list": new(make([]plainLine, 1000)), "notes": &lines[1], "notes list": &lines,
		"any": &map[string]any{"id": 70_000, "tags": []any{"a", 1, 2.5}, "user": map[string]any{"name": "ada", "age": 36}},
	} {
		b.Run(name, func(b *testing.B) {
			var plain, value time.Duration
			for b.Loop() {
				began := time.Now()
				for range 20 {
					encoded, _ := Marshal(v)
					_ = Check(encoded, MaxElements)
					_ = Unmarshal(encoded, reflect.New(reflect.TypeOf(v).Elem()).Interface())
				}
				middle := time.Now()
				for range 20 {
					encoded, _ := MarshalValue(v, math.MaxInt)
					_ = UnmarshalValue(encoded, reflect.New(reflect.TypeOf(v).Elem()).Interface())
				}
				plain, value = plain+middle.Sub(began), value+time.Since(middle)
			}
			b.ReportMetric(float64(value)/float64(plain), "ratio")
		})
	}
}

func TestAnInterfaceHasTheRulesOfWhatItHolds(t *testing.T) {
	type stamped struct {
		time.Time
		Name string
	}
	_, err := MarshalValue(new(any([]any{stamped{}})), math.MaxInt)
	require.ErrorContains(t, err, "what it embeds alone")

	arrives(t, new(any(struct{ N big.Int }{*big.NewInt(7)})), struct{ N big.Int }{*big.NewInt(7)})
}
