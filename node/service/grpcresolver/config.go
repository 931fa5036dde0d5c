package grpcresolver

import (
	"encoding/json"
	"reflect"
	"strings"

	"google.golang.org/grpc/resolver"
)

// defaultConfig returns the client's grpc.WithDefaultServiceConfig, or "".
//
// A resolver can select round_robin only with a service config, which replaces the default one
// whole. grpc-go has no API to read or extend that, so this reads a private field. If a version of
// grpc-go moves it, the result is "" and the tests fail.
func defaultConfig(cc resolver.ClientConn) string {
	v := reflect.ValueOf(cc)
	if inner := field(v, "parent", "cc"); inner.IsValid() { // with a proxy
		v = inner
	}
	if v = field(v, "cc", "dopts", "defaultServiceConfigRawJSON"); v.Kind() == reflect.String {
		return v.String()
	}
	return ""
}

// field follows a path of struct fields. The result is the zero Value if there is no such path.
func field(v reflect.Value, path ...string) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	switch {
	case len(path) == 0:
		return v
	case v.Kind() != reflect.Struct:
		return reflect.Value{}
	}
	return field(v.FieldByName(path[0]), path[1:]...)
}

// withBalancer adds a balancer to a service config that names none.
func withBalancer(config, balancer string) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(config), &fields) != nil || fields == nil {
		fields = map[string]json.RawMessage{}
	}
	for name := range fields {
		if strings.EqualFold(name, "loadBalancingConfig") || strings.EqualFold(name, "loadBalancingPolicy") {
			return config
		}
	}
	fields["loadBalancingConfig"] = json.RawMessage(`[{"` + balancer + `":{}}]`)
	merged, _ := json.Marshal(fields) // all values are valid JSON
	return string(merged)
}
