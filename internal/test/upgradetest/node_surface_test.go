//go:build upgrade && unix

package upgradetest

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

var documentedRoute = regexp.MustCompile(`(?m)^\s+(/[a-z/]+)(?: .*)?$`)

func TestTheRoutesMetricsAndVariablesOfAReleaseRemain(t *testing.T) {
	t.Parallel()
	everyLatestRelease(t, func(t *testing.T, r *build) {
		routes := documentedRoute.FindAllStringSubmatch(run(t, "go", "-C", r.dir, "doc", "./node", "Node.Handler"), -1)
		list := func(b *build) []string {
			// A leader with followers and data of every feature serves the most.
			all := b.start(t, 3)
			defer killAll(all)
			p := all[0]
			p.fill(r)
			p.must("lead")
			eventually(t, "the followers' lag", func() bool { return len(p.status().Lag) > 0 })
			url := answer[string](p, "serve-http")
			facts := jsonFields(t, "populated ", p.must("reports"))
			for _, route := range routes {
				facts = append(facts, describeRoute(t, url, route[1])...)
			}
			return slices.Concat(facts, answer[[]string](p, "settings"), describeSchema(t, answer[[]byte](p, "schema")))
		}
		requireKept(t, list(r), list(checkout), "route", "field /", "field populated", "event", "metric", "label", "proto", "setting")
	})
}

func describeRoute(t *testing.T, url, route string) []string {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+route, nil)
	require.NoError(t, err)
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { require.NoError(t, res.Body.Close()) }()
	mediaType, _, _ := strings.Cut(res.Header.Get("Content-Type"), ";")
	facts := []string{fmt.Sprint("route ", route, " ", res.StatusCode, " ", mediaType)}
	if mediaType == "text/event-stream" {
		return append(facts, describeEvents(t, route, res.Body)...)
	}
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	switch {
	case mediaType == "application/json":
		return append(facts, jsonFields(t, route+" ", string(body))...)
	case route == "/metrics":
		return append(facts, describeMetrics(string(body))...)
	}
	return facts
}

// describeEvents reads the events that describe the initial members.
func describeEvents(t *testing.T, route string, body io.Reader) (facts []string) {
	for in := bufio.NewScanner(body); in.Scan(); {
		switch field, value, _ := strings.Cut(in.Text(), ": "); field {
		case "data":
			facts = append(facts, jsonFields(t, route+" ", value)...)
		case "event":
			if facts = append(facts, "event "+value); value == "synced" {
				return facts
			}
		}
	}
	return facts
}

var metricLabel = regexp.MustCompile(`(\w+)="[^"]*"`)

// describeMetrics lists the metrics with their types and labels. It includes the values of the label
// "state", because queries name them.
func describeMetrics(text string) (facts []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if metric, ok := strings.CutPrefix(line, "# TYPE "); ok {
			facts = append(facts, "metric "+metric)
		}
		name, labels, _ := strings.Cut(line, "{")
		for _, m := range metricLabel.FindAllStringSubmatch(labels, -1) {
			if m[1] == "state" {
				m[1] = m[0]
			}
			facts = append(facts, "label "+name+" "+m[1])
		}
	}
	return facts
}

// describeSchema lists what a generated client depends on, from a compressed file descriptor.
func describeSchema(t *testing.T, compressed []byte) (facts []string) {
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	encoded, err := io.ReadAll(r)
	require.NoError(t, err)
	var file descriptorpb.FileDescriptorProto
	require.NoError(t, proto.Unmarshal(encoded, &file))

	add := func(words ...any) { facts = append(facts, "proto "+strings.TrimSpace(fmt.Sprintln(words...))) }
	var describe func(string, []*descriptorpb.EnumDescriptorProto, []*descriptorpb.DescriptorProto)
	describe = func(scope string, enums []*descriptorpb.EnumDescriptorProto, messages []*descriptorpb.DescriptorProto) {
		for _, e := range enums {
			for _, v := range e.GetValue() {
				add(scope, e.GetName(), v.GetName(), v.GetNumber())
			}
		}
		for _, m := range messages {
			for _, f := range m.GetField() {
				oneof := ""
				if f.OneofIndex != nil {
					oneof = m.GetOneofDecl()[f.GetOneofIndex()].GetName()
				}
				add(scope, m.GetName(), f.GetName(), f.GetNumber(), f.GetJsonName(), f.GetLabel(), f.GetType(), f.GetTypeName(), oneof)
			}
			describe(scope+"."+m.GetName(), m.GetEnumType(), m.GetNestedType())
		}
	}
	describe(file.GetPackage(), file.GetEnumType(), file.GetMessageType())
	for _, s := range file.GetService() {
		for _, m := range s.GetMethod() {
			add(file.GetPackage(), s.GetName(), m.GetName(), m.GetInputType(), m.GetClientStreaming(), m.GetOutputType(), m.GetServerStreaming())
		}
	}
	return facts
}

// variablePart matches the array indexes and node names in a path.
var variablePart = regexp.MustCompile(`\.n?\d+\b`)

// jsonFields lists the path and type of each value in a JSON text.
func jsonFields(t *testing.T, prefix, text string) (facts []string) {
	walkJSON(t, text, func(path string, v any) {
		facts = append(facts, fmt.Sprintf("field %s%s %T", prefix, variablePart.ReplaceAllString(path, "[]"), v))
	})
	return facts
}

// walkJSON visits each value that is neither an object nor an array.
func walkJSON(t *testing.T, text string, visit func(path string, v any)) {
	var walk func(string, any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, inner := range v {
				walk(path+"."+key, inner)
			}
		case []any:
			for i, inner := range v {
				walk(fmt.Sprint(path, ".", i), inner)
			}
		default:
			visit(path, v)
		}
	}
	var root any
	require.NoError(t, json.Unmarshal([]byte(text), &root), text)
	walk("", root)
}
