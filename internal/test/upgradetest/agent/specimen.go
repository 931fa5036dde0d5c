//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strconv"
	"time"
)

// origin is all that a reader needs to make the same value again.
type origin struct {
	Seed  int64 `json:"seed"`
	Level int   `json:"level"` // of the writer's build
	Exact bool  `json:"exact"` // the writer has seen cluster version 9
}

// euros is stored in cents, and is a decimal number in JSON.
type euros int64

func (e euros) MarshalJSON() ([]byte, error) { return json.Marshal(float64(e) / 100) }

func (e *euros) UnmarshalJSON(text []byte) error {
	amount, err := strconv.ParseFloat(string(text), 64)
	*e = euros(math.Round(amount * 100))
	return err
}

type line struct {
	Article string    `json:"sku"` // a tag that is unlike the name
	Price   euros     `json:"price"`
	Shipped time.Time `json:"shipped"`
}

// document has the kinds of value that JSON can carry.
type document struct {
	Origin origin           `json:"origin"`
	Text   string           `json:"text"`
	ID     int64            `json:"id"`
	Ratio  float64          `json:"ratio"`
	Photo  []byte           `json:"photo"`
	Wait   time.Duration    `json:"wait"`
	Addr   netip.Addr       `json:"addr"`
	Lines  []line           `json:"lines"`
	ByName map[string]*line `json:"by_name"`
	Absent *line            `json:"absent"`
}

// specimen has every kind of value that programs store.
type specimen struct {
	*Sender
	Doc      document
	FileName string // which is not UTF-8
	Hash     string `json:"-" msgpack:"Hash"`
	Largest  uint64
	Small    float32
	Infinite float64
	Digest   [4]byte
	Large    *big.Int
	Never    time.Time
	ByNumber map[int][]string
	Extra    map[string]any
}

var zones = []*time.Location{time.UTC, time.FixedZone("", 49500), time.FixedZone("", -8*3600)}

func (o origin) time() time.Time {
	return time.Unix(1_900_000_000, o.Seed%1e9).In(zones[o.Seed%int64(len(zones))])
}

func (o origin) document() document {
	one := line{"naïve <b>", euros(o.Seed % 100_000), o.time()}
	return document{
		Origin: o, Text: fmt.Sprint("$time 日本語\n", o.Seed), ID: 1<<53 + o.Seed%2, Ratio: float64(o.Seed%8) / 4,
		Photo: []byte{0xff, byte(o.Seed)}, Wait: time.Duration(o.Seed), Addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(o.Seed)}),
		Lines: []line{one, {Article: "second", Shipped: o.time().Add(time.Hour)}}, ByName: map[string]*line{"one": &one, "none": nil},
	}
}

func (o origin) specimen() specimen {
	s := specimen{
		Doc: o.document(), FileName: "caf\xe9", Hash: fmt.Sprint("h", o.Seed), Largest: math.MaxUint64, Small: 0.1, Infinite: math.Inf(-1),
		Digest: [4]byte{byte(o.Seed), 0xc1}, Large: new(big.Int).Lsh(big.NewInt(o.Seed), 70), ByNumber: map[int][]string{-1: {"a", ""}},
		Extra: map[string]any{
			"small": o.Seed % 100, "large": int64(math.MinInt64), "whole": 2.0, "nil": nil, "bytes": []byte{0}, "time": o.time(),
			"list": []any{true, "x", map[string]any{"n": int64(300)}},
		},
	}
	if o.Seed%2 == 0 {
		s.Sender = &Sender{By: "somebody"}
	}
	return s
}

// difference returns the path of a part in which got differs from what was sent, or "". It allows what build level 8
// does to a value: an integer in an any arrives in the smallest type that holds it. Unless the origin is exact, a time
// may also arrive in the reader's zone, and an embedded nil pointer as a struct of zeros.
func (o origin) difference(sent, got reflect.Value) string {
	if sent.Kind() == reflect.Interface {
		sent, got = sent.Elem(), got.Elem()
		if sent.IsValid() && got.IsValid() && sent.CanInt() && (got.CanInt() || got.CanUint()) && newestVersion < 9 {
			got = got.Convert(sent.Type())
		}
	}
	if !sent.IsValid() || !got.IsValid() || sent.Type() != got.Type() {
		return differenceIf(sent.IsValid() || got.IsValid(), sent, got)
	}

	switch was := sent.Interface().(type) {
	case time.Time:
		is, _ := reflect.TypeAssert[time.Time](got)
		sameZone := is.Format("-07:00") == was.Format("-07:00") || (!o.Exact && is.Location() == time.Local)
		return differenceIf(!is.Equal(was) || !sameZone, sent, got)
	case *Sender:
		if was == nil && !got.IsNil() && !o.Exact {
			sent = reflect.ValueOf(&Sender{})
		}
	case *big.Int, netip.Addr:
		return differenceIf(fmt.Sprint(was) != fmt.Sprint(got), sent, got)
	}
	return o.differenceOfParts(sent, got)
}

func (o origin) differenceOfParts(sent, got reflect.Value) string {
	switch kind := sent.Kind(); {
	case kind == reflect.Pointer:
		return o.difference(sent.Elem(), got.Elem())
	case kind == reflect.Struct:
		for field, value := range sent.Fields() {
			if d := o.difference(value, got.FieldByIndex(field.Index)); d != "" {
				return "." + field.Name + d
			}
		}
	case kind == reflect.Slice && sent.Len() == got.Len():
		for i := range sent.Len() {
			if d := o.difference(sent.Index(i), got.Index(i)); d != "" {
				return fmt.Sprintf("[%d]%s", i, d)
			}
		}
	case kind == reflect.Map && sent.Len() == got.Len():
		for key, value := range sent.Seq2() {
			if !got.MapIndex(key).IsValid() {
				return fmt.Sprintf("[%v] is missing", key)
			}
			if d := o.difference(value, got.MapIndex(key)); d != "" {
				return fmt.Sprintf("[%v]%s", key, d)
			}
		}
	default:
		return differenceIf(!reflect.DeepEqual(sent.Interface(), got.Interface()), sent, got)
	}
	return ""
}

func differenceIf(differs bool, sent, got reflect.Value) string {
	if !differs {
		return ""
	}
	return fmt.Sprintf(": sent %#v, got %#v", sent, got)
}
