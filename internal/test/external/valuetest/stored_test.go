package valuetest

import (
	"errors"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	opaque "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_opaque"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/kv"
)

// The constants here are what release 0.9.0 has stored for types that are now refused.

// reads puts the bytes under a key, and expects to read them as want.
func reads[T any](r *rig, stored string, want T) {
	r.Helper()
	name := r.newName()
	_, err := r.node.KV("").Put(r.Context(), name, []byte(stored))
	require.NoError(r, err)
	got, _, err := kv.MapOf[T](r.node.KV("")).Get(r.Context(), name)
	require.NoError(r, err)
	assert.Equal(r, want, got)
}

// order has its own methods, which also read a bare UUID.
type order struct {
	uuid.UUID
	Customer uuid.UUID
}

func (o order) MarshalText() ([]byte, error) {
	return []byte(o.String() + "/" + o.Customer.String()), nil
}

func (o *order) UnmarshalText(b []byte) error {
	id, customer, both := strings.Cut(string(b), "/")
	if !both {
		return o.UUID.UnmarshalText(b)
	}
	return errors.Join(o.UUID.UnmarshalText([]byte(id)), o.Customer.UnmarshalText([]byte(customer)))
}

func TestAStoredEmbeddedUUIDStaysReadable(t *testing.T) {
	const stored = "\xc4\x24" + someID
	type before struct {
		uuid.UUID
		Customer uuid.UUID
	}
	type tagged struct {
		uuid.UUID
		Customer uuid.UUID `msgpack:"-"`
	}
	run(t, func(r *rig) {
		refused(r, &before{}, "its own MarshalText and UnmarshalText instead, and let them read a bare UUID too")
		reads(r, stored, before{UUID: standardID})

		reads(r, stored, order{UUID: standardID})
		arrivesWithoutJSON(r, order{standardID, uuid.New()})
		arrivesAs(r, standardID, &order{UUID: standardID})
		arrivesAs(r, standardID, &tagged{UUID: standardID})
	})
}

// visit has its own methods for text, but msgpack prefers the binary ones of the time.
type visit struct {
	time.Time
	Until time.Time
}

func (visit) MarshalText() ([]byte, error) { return nil, errors.ErrUnsupported }
func (*visit) UnmarshalText([]byte) error  { return errors.ErrUnsupported }

func TestTheAdviceNamesTheMethodsThatAreUsed(t *testing.T) {
	run(t, func(r *rig) { refused(r, &visit{}, "its own MarshalBinary and UnmarshalBinary") })
}

func TestTheFieldsBesideAStoredOpaqueMessageStayReadable(t *testing.T) {
	const stored = "\x82\xa2ID\xa1a\xa7Message\x82\xb6XXX_raceDetectHookData\x80\xacXXX_presence\x91\x01"
	type before struct {
		ID      string
		Message *opaque.M1
	}
	type after struct {
		ID      string
		Wrapped *wrapped[*opaque.M1]
	}
	run(t, func(r *rig) {
		refused(r, &before{}, "also rename it")
		reads(r, stored, after{ID: "a"})
		arrives(r, &after{"a", &wrapped[*opaque.M1]{opaque.M1_builder{Foo: proto.Int32(4711)}.Build()}})
	})
}
