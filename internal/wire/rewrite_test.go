package wire

import (
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type (
	newLine struct {
		N      int
		Coupon string
	}
	oldLine struct{ N int }

	cartOf[Line any] struct {
		Open, Done []Line
		ByName     map[string]Line
		Fixed      [2]Line
		Last       *Line
	}
	newCart = cartOf[newLine]
	oldCart = cartOf[oldLine]
)

func TestARewriteKeepsUnknownFieldsOnlyWhereTheyCertainlyBelong(t *testing.T) {
	a, b, bare := newLine{1, "a"}, newLine{2, "b"}, newLine{N: 1}
	lines := func(all ...newLine) newCart { return newCart{Open: all} }
	for name, c := range map[string]struct {
		stored  newCart
		change  func(*oldCart)
		want    newCart
		refused string
	}{
		"unchanged":      {stored: lines(a, newLine{1, "c"}, b), change: func(*oldCart) {}, want: lines(a, newLine{1, "c"}, b)},
		"removed":        {stored: lines(a, b), change: func(c *oldCart) { c.Open = c.Open[1:] }, want: lines(b)},
		"cleared":        {stored: lines(a, b), change: func(c *oldCart) { c.Open = nil }},
		"inserted":       {stored: lines(a, b), change: func(c *oldCart) { c.Open = slices.Insert(c.Open, 0, oldLine{7}) }, want: lines(newLine{N: 7}, a, b)},
		"sorted":         {stored: lines(a, b), change: func(c *oldCart) { slices.Reverse(c.Open) }, want: lines(b, a)},
		"one of twins":   {stored: lines(a, a), change: func(c *oldCart) { c.Open = c.Open[1:] }, want: lines(a)},
		"without data":   {stored: lines(bare, b), change: func(c *oldCart) { c.Open[0].N = 7 }, want: lines(newLine{N: 7}, b)},
		"in an array":    {stored: newCart{Fixed: [2]newLine{a, b}}, change: func(c *oldCart) { c.Fixed[0].N = 7 }, want: newCart{Fixed: [2]newLine{{7, "a"}, b}}},
		"behind pointer": {stored: newCart{Last: &a}, change: func(c *oldCart) { c.Last.N = 7 }, want: newCart{Last: &newLine{7, "a"}}},
		"entries": {
			stored: newCart{ByName: map[string]newLine{"a": a, "b": b}},
			change: func(c *oldCart) { c.ByName = map[string]oldLine{"b": {7}} },
			want:   newCart{ByName: map[string]newLine{"b": {7, "b"}}},
		},

		"changed":           {stored: lines(a, b), change: func(c *oldCart) { c.Open[0].N = 7 }, refused: "Open.Coupon"},
		"all changed":       {stored: lines(bare, b), change: func(c *oldCart) { c.Open[0].N, c.Open[1].N = 2, 3 }, refused: "Open.Coupon"},
		"one of alike":      {stored: lines(a, newLine{1, "c"}), change: func(c *oldCart) { c.Open = c.Open[1:] }, refused: "Open.Coupon"},
		"moved":             {stored: lines(a, b), change: func(c *oldCart) { c.Open, c.Done = c.Open[1:], c.Open[:1] }, refused: "Open.Coupon"},
		"all moved":         {stored: lines(a, b), change: func(c *oldCart) { c.Open, c.Done = nil, c.Open }, refused: "Open.Coupon"},
		"pointer moved":     {stored: newCart{Last: &a}, change: func(c *oldCart) { c.Last, c.Done = nil, []oldLine{*c.Last} }, refused: "Last.Coupon"},
		"swapped":           {stored: newCart{Fixed: [2]newLine{a, b}}, change: func(c *oldCart) { slices.Reverse(c.Fixed[:]) }, refused: "Fixed.Coupon"},
		"rotated":           {stored: newCart{Last: &a}, change: func(c *oldCart) { c.Fixed[0], c.Last = *c.Last, &oldLine{7} }, refused: "Last.Coupon"},
		"moved and changed": {stored: lines(a), change: func(c *oldCart) { c.Open, c.Done = nil, []oldLine{{7}} }, refused: "Open.Coupon"},
		"key changed": {
			stored:  newCart{ByName: map[string]newLine{"a": a}},
			change:  func(c *oldCart) { c.ByName = map[string]oldLine{"b": c.ByName["a"]} },
			refused: "ByName.Coupon",
		},
	} {
		t.Run(name, func(t *testing.T) {
			stored := valueBytes(t, c.stored)
			var cart oldCart
			require.NoError(t, UnmarshalValue(stored, &cart))
			c.change(&cart)

			kept, err := KeepUnknown(stored, valueBytes(t, cart), reflect.TypeOf(cart), math.MaxInt)
			if c.refused != "" {
				require.Equal(t, &RewriteError{c.refused}, err)
				return
			}
			require.NoError(t, err)
			var got newCart
			require.NoError(t, UnmarshalValue(kept, &got))
			require.Equal(t, c.want, got)
		})
	}
}

func TestARewriteKeepsZonesAndErasesWhatItMeansTo(t *testing.T) {
	type options struct {
		Known int `msgpack:",omitempty"`
		Added int
	}
	type newer struct {
		Banned, Seen        time.Time
		Note, Password, Fax string
		Options             options
	}
	type older struct {
		Seen     time.Time
		Note     string   `msgpack:",omitempty"`
		Password string   `msgpack:"-"`
		_        struct{} `msgpack:"-,alias:Fax"`
		Options  struct {
			Known int `msgpack:",omitempty"`
		} `msgpack:",omitempty"`
	}
	stored := valueBytes(t, newer{inZone(60), inZone(120), "note", "hunter2", "555", options{Known: 2, Added: 1}})
	kept := rewritten(t, stored, func(o *older) { o.Seen, o.Note, o.Options.Known = inZone(180), "", 0 })
	var got newer
	require.NoError(t, UnmarshalValue(kept, &got))
	require.Equal(t, newer{Banned: inZone(60), Seen: inZone(180), Options: options{Added: 1}}, got)

	_, err := KeepUnknown(stored, valueBytes(t, older{}), reflect.TypeFor[older](), 30)
	require.ErrorIs(t, err, ErrTooLarge)
}
