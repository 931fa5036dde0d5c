package wire

import (
	"encoding/hex"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
)

// binaryUUID is stored as 16 bytes, like the UUIDs of most packages.
type binaryUUID [16]byte

func (u binaryUUID) MarshalBinary() ([]byte, error) { return u[:], nil }
func (u *binaryUUID) UnmarshalText(b []byte) error  { return (*uuid.UUID)(u).UnmarshalText(b) }

func (u *binaryUUID) UnmarshalBinary(b []byte) error {
	if copy(u[:], b) != len(b) || len(b) != len(u) {
		return errors.New("not 16 bytes")
	}
	return nil
}

// hexToken has a binary form that can be the text of another token.
type hexToken string

func (h hexToken) MarshalBinary() ([]byte, error)  { return []byte(h), nil }
func (h *hexToken) UnmarshalBinary(b []byte) error { *h = hexToken(b); return nil }

func (h *hexToken) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	*h = hexToken(b)
	return err
}

// placesOf returns v as a field, behind a pointer, in a list, in a map, and as a key if it can be one.
func placesOf(v any, asKey bool) (places []any) {
	value := reflect.ValueOf(v)
	pointer := reflect.New(value.Type())
	pointer.Elem().Set(value)
	entries := reflect.MakeMap(reflect.MapOf(reflect.TypeFor[int](), pointer.Type()))
	entries.SetMapIndex(reflect.ValueOf(1), pointer)
	all := []reflect.Value{value, pointer, reflect.Append(reflect.Zero(reflect.SliceOf(value.Type())), value, value), entries}
	if asKey {
		keys := reflect.MakeMap(reflect.MapOf(value.Type(), reflect.TypeFor[int]()))
		keys.SetMapIndex(value, reflect.ValueOf(1))
		all = append(all, keys)
	}

	for _, held := range all {
		holder := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Order", Type: held.Type()}, {Name: "At", Type: timeType}})).Elem()
		holder.Field(0).Set(held)
		holder.Field(1).Set(reflect.ValueOf(inZone(3600)))
		places = append(places, holder.Interface())
	}
	return places
}

func TestAFieldOfAnotherTypeArrivesRightOrIsRefused(t *testing.T) {
	const text, long = "9f1c2b7e-84d3-4a60-b5f2-0c9d8e7a6b51", "2001:db8::1234:5678"
	const isBinary, invalid = "the stored value is binary", "the stored string is not a valid"
	type orderID struct{ uuid.UUID }
	type stamp struct{ time.Time }
	id, addr := uuid.MustParse(text), netip.MustParseAddr

	for _, c := range []struct {
		sent, want any
		refusal    string
	}{
		{sent: binaryUUID(id), want: id},
		{sent: binaryUUID(id), want: orderID{id}},
		{sent: binaryUUID{}, want: uuid.Nil()},
		{sent: id, want: binaryUUID(id)},
		{sent: id, want: text},
		{sent: text, want: id},
		{sent: text, want: binaryUUID(id)},
		{binaryUUID(id), "", isBinary},
		{binaryUUID{}, "", isBinary},
		{"sixteen letters!", binaryUUID{}, invalid},
		{"sixteen letters!", id, "invalid uuid"},

		{sent: long, want: addr(long)},
		{sent: "::11", want: addr("::11")},
		{sent: "", want: netip.Addr{}},
		{sent: "10.0.0.0/8", want: netip.MustParsePrefix("10.0.0.0/8")},
		{sent: "10.0.0.1:80", want: netip.MustParseAddrPort("10.0.0.1:80")},
		{sent: net.ParseIP(long), want: addr(long)},
		{sent: net.ParseIP("10.0.0.1"), want: addr("10.0.0.1")},
		{"none", netip.Addr{}, invalid},
		{addr("10.0.0.1"), "", isBinary},
		{addr(long), net.IP{}, isBinary},

		{sent: url.URL{Path: "/a"}, want: "/a"},
		{sent: "/a", want: url.URL{Path: "/a"}},
		{sent: *big.NewInt(12), want: "12"},
		{sent: "1970-01-01T00:01:00Z", want: stamp{time.Unix(60, 0).UTC()}},
		{stamp{inZone(0)}, "", isBinary},
		{inZone(0), "", "the stored value is a time, not a string"},
		{"2030-01-02T15:04:05Z", time.Time{}, "the stored value is no time"},

		// These could be mistaken for a change between binary and text.
		{sent: "\xff\x00", want: "\xff\x00"},
		{sent: "\xff\x00", want: []byte("\xff\x00")},
		{sent: []byte("é\t\x1b[0m\r\n"), want: "é\t\x1b[0m\r\n"},
		{sent: []byte("one\x1ftwo\b\u0092"), want: "one\x1ftwo\b\u0092"},
		{addr("10.20.30.40"), "", isBinary},
		{sent: string(id[:]), want: binaryUUID(id)},
		{sent: binaryUUID(id), want: id[:]},
		{sent: addr("58.58.49.49"), want: addr("58.58.49.49")},
		{sent: hexToken("deadbeefdeadbeef"), want: hexToken("deadbeefdeadbeef")},
	} {
		asKey := reflect.TypeOf(c.sent).Comparable() && reflect.TypeOf(c.want).Comparable() && reflect.TypeOf(c.sent).Name() != "URL" &&
			reflect.TypeOf(c.want).Name() != "URL"
		wanted := placesOf(c.want, asKey)
		for i, sent := range placesOf(c.sent, asKey) {
			for _, decode := range []func([]byte, any) error{UnmarshalPayload, UnmarshalValue} {
				requireReading(t, valueBytes(t, sent), decode, wanted[i], c.refusal)
			}
		}
	}

	requireReading(t, valueBytes(t, binaryUUID(id)), UnmarshalValue, "", isBinary)
	requireReading(t, valueBytes(t, binaryUUID(id)), UnmarshalValue, id, "")
	requireReading(t, valueBytes(t, long), UnmarshalValue, addr(long), "")
	requireReading(t, valueBytes(t, addr("192.168.100.200")), UnmarshalValue, "", isBinary)
	requireReading(t, valueBytes(t, []byte("caf\xe9 au lait")), UnmarshalValue, "caf\xe9 au lait", "")
}

func TestAWrappedReaderFollowsAChangeOfType(t *testing.T) {
	id := uuid.MustParse("9f1c2b7e-84d3-4a60-b5f2-0c9d8e7a6b51")
	stored := valueBytes(t, struct{ Order binaryUUID }{binaryUUID(id)})

	_, err := UnmarshalGo(stored, new(struct{ Order string }))
	require.ErrorContains(t, err, "Order: malformed bytes: the stored value is binary")

	var got struct{ Order uuid.UUID }
	read, err := UnmarshalGo(stored, &got)
	require.NoError(t, err)
	require.True(t, read)
	require.Equal(t, id, got.Order)
}

func TestARewriteKeepsUnknownFieldsBesideAChangeOfType(t *testing.T) {
	type before struct {
		Order binaryUUID
		Note  string
	}
	type after struct{ Order uuid.UUID }
	id := uuid.MustParse("9f1c2b7e-84d3-4a60-b5f2-0c9d8e7a6b51")
	want := before{binaryUUID(id), "kept"}

	kept, err := KeepUnknown(valueBytes(t, want), valueBytes(t, after{id}), reflect.TypeFor[after](), 1<<20)
	require.NoError(t, err)
	requireReading(t, kept, UnmarshalValue, want, "")
}
