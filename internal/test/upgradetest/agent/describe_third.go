//go:build upgrade && !release1 && !release2

package main

import (
	"fmt"
	"os"
	"reflect"
	"strings"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api/clatterv1"
)

// schema returns the protobuf descriptor of the API, compressed with gzip.
func schema() []byte {
	descriptor, _ := new(clatterv1.Empty).Descriptor() //nolint:staticcheck // its replacement needs a library that only node/api and tests may import
	return descriptor
}

// settings has a value for each variable except those for TLS, which only the command line's help lists.
const settings = `NAME=a CLUSTER=shop DIR=data LISTEN=127.0.0.1:1 TCP=always ADVERTISE=127.0.0.1:2 JOIN=127.0.0.1:3 EXPECT=4
	JOIN_COMPLETE=true FOUND_ALONE=1 VOTERS=5 STANDBYS=0 NON_VOTER=true REPLACE_AFTER=6s FINALIZE_AFTER=manual LEAVE_TIMEOUT=7s ZONE=east
	LABEL=a=b,c=d PACE=wan SECRET=word SECRET_FILE=secret POLICY_FILE=policy.yaml LOG_LEVEL=warn LOG_FORMAT=json
	BACKUP_DIR=store BACKUP_INTERVAL=8m BACKUP_KEEP_LAST=9 BACKUP_KEEP_HOURLY=10 BACKUP_KEEP_DAILY=11 BACKUP_KEY=abcd BACKUP_KEY_FILE=key
	BACKUP_ALLOW_OLDER=true BACKUP_ALLOW_OTHER_SECRET=true`

// describeSettings lists the fields that node.ConfigFromEnv sets for each variable. It clears the environment.
func describeSettings() (facts []string) {
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		os.Clearenv()
		check(os.Setenv("CLATTER_"+name, value))
		cfg := must(node.ConfigFromEnv())
		if name != "NAME" && name != "LISTEN" {
			cfg.Listen = "" // its default is listed once
		}
		facts = appendValues(facts, "setting CLATTER_"+setting+" ", reflect.ValueOf(cfg))
	}
	return facts
}

// appendValues appends one fact for each value in v that is not zero, so that a later build may have more.
func appendValues(facts []string, path string, v reflect.Value) []string {
	switch {
	case v.IsZero() || !v.CanInterface():
	case v.Kind() == reflect.Interface:
		facts = appendValues(facts, path, v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			facts = appendValues(facts, path+"."+v.Type().Field(i).Name, v.Field(i))
		}
	case v.Kind() == reflect.Map || v.Kind() == reflect.Slice:
		for key, inner := range v.Seq2() {
			facts = appendValues(facts, fmt.Sprint(path, ".", key), inner)
		}
	case v.Kind() == reflect.Pointer || v.Kind() == reflect.Func:
		facts = append(facts, path+" is set")
	default:
		facts = append(facts, fmt.Sprint(path, " ", v))
	}
	return facts
}
