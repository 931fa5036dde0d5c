package engine

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
)

var lastInstant = time.Date(9999, 12, 31, 23, 59, 59, 999_999_999, time.UTC)

// mutation changes one field of the message from which it was derived.
type mutation struct {
	name  string
	apply func()
}

// mutations lists extreme and nearby values for every field under v.
func mutations(path string, v reflect.Value) (all []mutation) {
	add := func(name string, apply func()) { all = append(all, mutation{path + "=" + name, apply}) }
	if t, ok := v.Interface().(time.Time); ok {
		for i, to := range []time.Time{lastInstant, {}, t.Add(1), t.AddDate(100, 0, 0)} {
			add([]string{"max", "zero", "next", "future"}[i], func() { v.Set(reflect.ValueOf(to)) })
		}
		return all
	}
	add("zero", v.SetZero)
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			all = append(all, mutations(path, reflect.Indirect(v.Elem()))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			all = append(all, mutations(path+"."+v.Type().Field(i).Name, v.Field(i))...)
		}
	case reflect.Int32, reflect.Int64:
		most := int64(math.MaxInt64) >> (64 - v.Type().Bits())
		for i, to := range []int64{most, -most - 1, -1, v.Int() + 1, v.Int() - 1} {
			add([]string{"max", "min", "negative", "next", "previous"}[i], func() { v.SetInt(to) })
		}
	case reflect.Uint32, reflect.Uint64:
		add("max", func() { v.SetUint(math.MaxUint64) })
		add("next", func() { v.SetUint(v.Uint() + 1) })
	case reflect.Bool:
		add("true", func() { v.SetBool(true) })
	case reflect.String:
		add("binary", func() { v.SetString("\xff\x00\n") })
		add("long", func() { v.SetString(strings.Repeat("x", 70<<10)) })
	case reflect.Slice:
		add("longer", func() { v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem()))) })
		add("shorter", func() { v.SetLen(max(0, v.Len()-1)) })
		add("twice", func() { v.Set(reflect.AppendSlice(v, v)) })
		add("long", func() { v.Set(reflect.MakeSlice(v.Type(), 40<<10, 40<<10)) })
		if v.Type().Elem().Kind() == reflect.Uint8 {
			add("other", func() { v.SetBytes(bytes.Repeat([]byte{0xff}, v.Len())) })
			break
		}
		for i := range min(v.Len(), 7) {
			all = append(all, mutations(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
	default:
		panic("no mutations for " + path)
	}
	return all
}

// blockMutations adds evidence, and other encodings of the same block, which replace raw.
func blockMutations(b *cmtproto.Block, raw *[]byte) []mutation {
	evidence := func(e cmtproto.Evidence) func() {
		return func() { b.Evidence.Evidence = append(b.Evidence.Evidence, e) }
	}
	encoding := func(change func([]byte) []byte) func() {
		return func() { *raw = change(must(b.Marshal())) }
	}
	return append(mutations("", reflect.ValueOf(b).Elem()),
		mutation{"vote evidence", evidence(cmtproto.Evidence{Sum: &cmtproto.Evidence_DuplicateVoteEvidence{DuplicateVoteEvidence: &cmtproto.DuplicateVoteEvidence{}}})},
		mutation{"block evidence", evidence(cmtproto.Evidence{Sum: &cmtproto.Evidence_LightClientAttackEvidence{
			LightClientAttackEvidence: &cmtproto.LightClientAttackEvidence{ConflictingBlock: &cmtproto.LightBlock{}},
		}})},
		mutation{"unknown field", encoding(func(b []byte) []byte { return append(b, 15<<3, 1) })},
		mutation{"padding", encoding(func(b []byte) []byte { return append(b, bytes.Repeat([]byte{15 << 3, 1}, 70<<10)...) })},
		mutation{"repeated field", encoding(func(b []byte) []byte { return append([]byte{3<<3 | 2, 0}, b...) })},
		mutation{"long varint", encoding(func(b []byte) []byte { return slices.Concat([]byte{b[0] | 0x80, 0}, b[1:]) })},
		mutation{"truncated", encoding(func(b []byte) []byte { return b[:len(b)-1] })},
	)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
