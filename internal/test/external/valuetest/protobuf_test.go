package valuetest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/cmd/protoc-gen-go/testdata/extensions/base"
	"google.golang.org/protobuf/cmd/protoc-gen-go/testdata/extensions/ext"
	hybrid "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_hybrid"
	opaque "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_opaque"
	opaque3 "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_opaque3"
	open "google.golang.org/protobuf/cmd/protoc-gen-go/testdata/nameclash/test_name_clash_open"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue"
)

// wrapped follows the advice for messages.
type wrapped[M proto.Message] struct{ Message M }

func (w *wrapped[M]) reset() proto.Message {
	w.Message, _ = w.Message.ProtoReflect().New().Interface().(M)
	return w.Message
}

func (w wrapped[M]) MarshalBinary() ([]byte, error)  { return proto.Marshal(w.Message) }
func (w *wrapped[M]) UnmarshalBinary(b []byte) error { return proto.Unmarshal(b, w.reset()) }
func (w wrapped[M]) MarshalJSON() ([]byte, error)    { return protojson.Marshal(w.Message) }
func (w *wrapped[M]) UnmarshalJSON(b []byte) error   { return protojson.Unmarshal(b, w.reset()) }

// needsWrapper expects that m is refused outside api.JSON, and arrives in a wrapper.
func needsWrapper[M proto.Message](r *rig, m M) {
	r.Helper()
	refused(r, m, useProto)
	refused(r, inField(m), useProto)
	refused(r, inAny(m), useProto)
	arrivesWithoutJSON(r, wrapped[M]{m})
}

func TestOpenAndHybridMessagesArrive(t *testing.T) {
	type embeds struct {
		*hybrid.M1
		Note string
	}
	// At the first embedded pointer of a type, msgpack starts a goroutine that never ends, which synctest does not allow.
	_, err := kv.Map[embeds]{}.Decode(kv.Entry{Value: []byte("\x81\xa3Foo\x01")})
	require.NoError(t, err)

	run(t, func(r *rig) {
		arrivesEverywhere(r, &open.M1{Foo: proto.Int32(4711), GetFoo_: proto.Int32(0)})
		arrivesEverywhere(r, hybrid.M1_builder{Foo: proto.Int32(4711)}.Build())
		arrivesEverywhere(r, &base.BaseMessage{Field: new("without extensions")})
		arrivesEverywhere(r, embeds{hybrid.M1_builder{Foo: proto.Int32(4711)}.Build(), "beside"})
	})
}

func TestWellKnownMessagesArrive(t *testing.T) {
	type all struct {
		API    *apipb.Api
		At     *timestamppb.Timestamp
		Any    *anypb.Any
		Mask   *fieldmaskpb.FieldMask
		Count  *wrapperspb.UInt64Value
		Empty  *emptypb.Empty
		Absent *emptypb.Empty
	}
	packed, err := anypb.New(opaque.M1_builder{Foo: proto.Int32(4711)}.Build())
	require.NoError(t, err)

	run(t, func(r *rig) {
		arrivesEverywhere(r, all{
			API: &apipb.Api{Name: "billing", Methods: []*apipb.Method{{Name: "Charge"}}}, At: timestamppb.New(time.Now()), Any: packed,
			Mask: &fieldmaskpb.FieldMask{Paths: []string{"a.b"}}, Count: wrapperspb.UInt64(1<<63 + 1), Empty: &emptypb.Empty{},
		})
	})
}

func TestOpaqueMessagesNeedAWrapper(t *testing.T) {
	run(t, func(r *rig) {
		m := opaque.M1_builder{Foo: proto.Int32(4711)}.Build()
		needsWrapper(r, m)
		needsWrapper(r, opaque3.M1_builder{Foo: opaque3.M0_builder{I1: 7}.Build()}.Build())

		type embeds struct {
			*opaque.M1
			Note string
		}
		refused(r, &embeds{m, "beside"}, useProto)
		refused(r, &struct {
			M *opaque.M1 `msgpack:",partial"`
		}{m}, useProto)

		refused(r, inJSON(m), useProtojson)
		refused(r, inJSON(inAny(m)), useProtojson)
		refused(r, inJSON(embeds{m, "beside"}), useProtojson)
		arrives(r, inJSON(wrapped[*opaque.M1]{m}))

		_, err := workqueue.Open[*opaque.M1](r.node, r.newName(), workqueue.Config{})
		require.ErrorContains(r, err, useProto, "Open must not wait for the first value")
	})
}

func TestAOneofNeedsAWrapper(t *testing.T) {
	m, err := structpb.NewStruct(map[string]any{"name": "ada", "tags": []any{1.5, true}})
	require.NoError(t, err)

	run(t, func(r *rig) {
		refused(r, m, useProto)
		refused(r, &hybrid.M4{}, useProto)
		arrivesEverywhere(r, wrapped[*structpb.Struct]{m})
		arrives(r, inJSON(m)) // it has methods for JSON

		choice := hybrid.M4_builder{GetGetGetFoo: proto.Int32(7)}.Build()
		refused(r, inJSON(choice), useProtojson)
		arrives(r, inJSON(wrapped[*hybrid.M4]{choice}))
	})
}

func TestExtensionsNeedAWrapper(t *testing.T) {
	run(t, func(r *rig) {
		m := &base.BaseMessage{Field: new("a")}
		proto.SetExtension(m, ext.E_ExtensionInt32, int32(4711))
		needsWrapper(r, m)
		refused(r, inJSON(m), useProto)

		type embeds struct{ *base.BaseMessage }
		refused(r, &embeds{m}, "has protobuf extensions")
		refused(r, inJSON(embeds{m}), "has protobuf extensions")

		proto.ClearExtension(m, ext.E_ExtensionInt32)
		arrivesEverywhere(r, m)
	})
}

func TestUnknownFieldsNeedAWrapperOrATag(t *testing.T) {
	newer := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 4711)
	run(t, func(r *rig) {
		method := &apipb.Method{Name: "Charge"}
		method.ProtoReflect().SetUnknown(newer)
		m := &apipb.Api{Methods: []*apipb.Method{{}, method}}
		needsWrapper(r, m)
		refused(r, inJSON(m), useProto)

		type accepts struct {
			API *apipb.Api `msgpack:",partial"`
		}
		known := accepts{&apipb.Api{Methods: []*apipb.Method{{}, {Name: "Charge"}}}}
		arrivesAs(r, &accepts{m}, &known)
		arrivesAs(r, inJSON(accepts{m}), inJSON(known))

		// A struct of scalars has a faster path.
		q, err := workqueue.Open[apipb.Mixin](r.node, r.newName(), workqueue.Config{})
		require.NoError(r, err)
		flat := &apipb.Mixin{}
		flat.ProtoReflect().SetUnknown(newer)
		_, err = q.Submit(r.Context(), *flat) //nolint:govet // the copy is the subject
		require.ErrorContains(r, err, "has protobuf unknown fields")
	})
}
