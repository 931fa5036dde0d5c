package node_test

import (
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

var update = flag.Bool("update", false, "write the golden files in testdata anew")

// Whoever reads a report, reads it by these names: a change of the file is a break.
func TestTheNamesOfAReportAreKept(t *testing.T) {
	var r, back node.Report
	fill(reflect.ValueOf(&r).Elem())
	r.Raft.Err = nil
	kept(t, "testdata/report.json", r, &back)
	require.Equal(t, r, back, "nothing is lost on the way")
}

func TestTheNamesOfAWaitGraphAreKept(t *testing.T) {
	var g, back []lock.Edge
	fill(reflect.ValueOf(&g).Elem())
	kept(t, "testdata/waitgraph.json", g, &back)
	require.Equal(t, g, back, "nothing is lost on the way")
}

// kept compares the JSON form of v with a file, and reads it back.
func kept(t *testing.T, path string, v, back any) {
	got, err := json.MarshalIndent(v, "", "\t")
	require.NoError(t, err)
	if *update {
		require.NoError(t, os.WriteFile(path, append(got, '\n'), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got)+"\n")
	require.NoError(t, json.Unmarshal(got, back))
}

// fill puts something in every field, in every list one element. Numbers are beyond what
// a reader that knows only floating point can tell apart where they may be.
func fill(v reflect.Value) {
	switch v.Interface().(type) {
	case time.Time:
		v.Set(reflect.ValueOf(time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)))
		return
	case membership.State:
		v.Set(reflect.ValueOf(membership.StateAlive))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), value)
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(1_500_000_000)
	case reflect.Uint8:
		v.SetUint('v')
	case reflect.Uint64:
		v.SetUint(1<<60 + 1)
	}
}
