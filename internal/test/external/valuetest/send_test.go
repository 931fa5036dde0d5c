// Package valuetest sends the types of real libraries through queues and maps. Each value arrives equal, or is refused
// with advice that the test then follows.
package valuetest

import (
	"context"
	"fmt"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/apd/v3"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// rig is a test with a node in fake time.
type rig struct {
	*testing.T
	node  *node.Node
	names int
}

func run(t *testing.T, test func(r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(&rig{T: t, node: nodetest.Single(t)}) })
}

// newName returns the name of a queue and a key that are not yet in use.
func (r *rig) newName() string {
	r.names++
	return fmt.Sprint("values-", r.names)
}

var equality = cmp.Options{
	cmp.Exporter(func(reflect.Type) bool { return true }),
	cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}),
	cmp.Comparer(func(a, b big.Int) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b big.Float) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b big.Rat) bool { return a.Cmp(&b) == 0 }),
	cmp.Comparer(func(a, b apd.Decimal) bool { return a.CmpTotal(&b) == 0 }),
	cmp.FilterPath(isMessage, cmp.Comparer(proto.Equal)),
}

// isMessage is false for a struct that only embeds a message.
func isMessage(p cmp.Path) bool {
	t := p.Last().Type()
	return t.Kind() == reflect.Pointer && strings.HasPrefix(t.Elem().PkgPath(), "google.golang.org/protobuf/")
}

// throughQueue sends a value from one attempt of a task to the next. A checkpoint is checked and encoded like a payload,
// but needs no Queue[T], which takes long to compile for so many types.
func throughQueue(r *rig, sent, into any) (refusal error) {
	r.Helper()
	q, err := workqueue.Open[struct{}](r.node, r.newName(), workqueue.Config{})
	require.NoError(r, err)
	_, err = q.Submit(r.Context(), struct{}{})
	require.NoError(r, err)

	ctx, stop := context.WithTimeout(r.Context(), time.Minute)
	defer stop()
	_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[struct{}]) error { // it ends with ctx
		resumed, err := task.Resume(into)
		assert.NoError(r, err, "%T", sent)
		if !resumed {
			if refusal = task.Checkpoint(sent); refusal == nil {
				return workqueue.Snooze(time.Second)
			}
		}
		stop()
		return nil
	}, workqueue.Workers{N: 1})
	require.ErrorIs(r, ctx.Err(), context.Canceled, "the task has not run")
	return refusal
}

func throughMap[S, R any](r *rig, sent S) (got R, refusal error) {
	r.Helper()
	key := r.newName()
	if _, refusal = kv.MapOf[S](r.node.KV("")).Put(r.Context(), key, sent); refusal != nil {
		return got, refusal
	}
	got, _, err := kv.MapOf[R](r.node.KV("")).Get(r.Context(), key)
	assert.NoError(r, err)
	return got, nil
}

// arrivesAs sends a value, and reads it as the type of want.
func arrivesAs[S, R any](r *rig, sent S, want R) {
	r.Helper()
	var resumed R
	if assert.NoError(r, throughQueue(r, sent, &resumed)) {
		assert.Empty(r, cmp.Diff(want, resumed, equality), "%T", sent)
	}
	if got, err := throughMap[S, R](r, sent); assert.NoError(r, err) {
		assert.Empty(r, cmp.Diff(want, got, equality), "%T", sent)
	}
}

func arrives[T any](r *rig, v T) {
	r.Helper()
	arrivesAs(r, v, v)
}

// refused expects the advice from both the queue and the map, and returns the queue's message.
func refused[T any](r *rig, v T, advice string) string {
	r.Helper()
	_, err := throughMap[T, T](r, v)
	assert.ErrorIs(r, err, consensus.ErrInvalid, "%T", v)
	assert.ErrorContains(r, err, advice, "%T", v)

	err = throughQueue(r, v, new(T))
	assert.ErrorContains(r, err, advice, "%T", v)
	return fmt.Sprint(err)
}

// asPayload submits a value to a queue of its type, and returns what the worker gets.
func asPayload[T any](r *rig, sent T) (got T, refusal error) {
	r.Helper()
	q, err := workqueue.Open[T](r.node, r.newName(), workqueue.Config{})
	if err == nil {
		_, err = q.Submit(r.Context(), sent)
	}
	if err != nil {
		return got, err
	}

	ctx, stop := context.WithTimeout(r.Context(), time.Minute)
	defer stop()
	_ = q.Handle(ctx, func(_ context.Context, task *workqueue.Task[T]) error { // it ends with ctx
		got = task.Payload
		stop()
		return nil
	}, workqueue.Workers{N: 1})
	require.ErrorIs(r, ctx.Err(), context.Canceled, "the worker cannot decode the %T", sent)
	return got, nil
}

func arrivesAsPayload[T any](r *rig, sent, want T) {
	r.Helper()
	got, err := asPayload(r, sent)
	require.NoError(r, err)
	assert.Empty(r, cmp.Diff(want, got, equality))
}

// named holds a value in a field with a name, beside another field.
type named[T any] struct {
	V    T
	Note string
}

func inField[T any](v T) *named[T] { return &named[T]{v, "beside"} }

func inAny(v any) map[string]any { return map[string]any{"V": v, "Note": "beside"} }

func inJSON[T any](v T) *api.JSON[T] { return &api.JSON[T]{Value: v} }

// arrivesWithoutJSON sends v alone, in a field and in an any. An any does not keep the type, so its reader declares it.
func arrivesWithoutJSON[T any](r *rig, v T) {
	r.Helper()
	arrives(r, &v)
	arrives(r, inField(v))
	arrivesAs(r, inAny(v), inField(v))
}

func arrivesEverywhere[T any](r *rig, v T) {
	r.Helper()
	arrivesWithoutJSON(r, v)
	arrives(r, inJSON(v))
}

// The advice that the tests follow.
const (
	nameTheField = "a field name"
	usePointer   = "put a pointer to it"
	useJSON      = "wrap the whole value in api.JSON"
	useProto     = "MarshalBinary and UnmarshalBinary call proto"
	useProtojson = "MarshalJSON and UnmarshalJSON call protojson"
)
