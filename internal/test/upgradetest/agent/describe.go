//go:build upgrade

package main

import (
	"encoding/json"
	"reflect"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// populatedReports returns the JSON of the types that Node.Handler serves, with every field set.
// A live cluster omits the empty ones.
func populatedReports() (string, error) {
	var reports struct {
		Report node.Report
		Edge   lock.Edge
	}
	populate(reflect.ValueOf(&reports).Elem())
	return marshal(reports)
}

func marshal(v any) (string, error) {
	b, err := json.Marshal(v)
	return string(b), err
}

func populate(v reflect.Value) {
	switch t := v.Type(); {
	case !v.CanSet():
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Now()))
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			populate(v.Field(i))
		}
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		populate(v.Elem())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		populate(v.Index(0))
	case t.Kind() == reflect.Map:
		key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		populate(key)
		populate(elem)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(key, elem)
	case t.Kind() == reflect.String:
		v.SetString("x")
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt() || v.CanUint() || v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(t))
	}
}
