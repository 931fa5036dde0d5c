package shard_test

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/workqueue/shard"
)

const modelNodes = 3

// scenario is all that a seed decides before the run.
type scenario struct {
	configs [modelNodes]shard.Config
	network time.Duration // the delay of each link
	opaque  bool          // a middleware hides the connections
	steps   []step
}

// step is an action with its arguments. Each action uses those that it needs.
type step struct {
	action     string
	node       int
	number     int              // of a shard, or a count
	definition shard.Definition // without its name
	length     time.Duration
	pause      time.Duration // before the next step
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// modelLabels are those of the nodes.
var modelLabels = [modelNodes]map[string]string{{"disk": "ssd", "gpu": "yes"}, {"disk": "ssd"}, {"gpu": "yes"}}

// modelOptions set one field of a node's Config each. A seed uses a subset of them.
var modelOptions = []func(*rand.Rand, *shard.Config){
	func(r *rand.Rand, c *shard.Config) { c.Weight = 1 + r.IntN(3) },
	func(r *rand.Rand, c *shard.Config) { c.MaxPerNode = 1 + r.IntN(4) },
	func(_ *rand.Rand, c *shard.Config) { c.Labels = map[string]string{"disk": "ssd"} },
	func(r *rand.Rand, c *shard.Config) { c.Grace = oneOf(r, time.Millisecond, time.Second, 5*time.Second) },
	func(r *rand.Rand, c *shard.Config) { c.MoveRate = oneOf(r, 1.0, 5, 1000) },
	func(r *rand.Rand, c *shard.Config) { c.TTL = oneOf(r, 3*time.Second, 6*time.Second) },
	func(r *rand.Rand, c *shard.Config) { c.Backoff = oneOf(r, 10*time.Millisecond, 200*time.Millisecond) },
	func(r *rand.Rand, c *shard.Config) { c.StuckAfter = oneOf(r, 100*time.Millisecond, 2*time.Second) },
}

func drawScenario(seed uint64) (s scenario) {
	r := rand.New(rand.NewPCG(seed, 0))
	count, transport := oneOf(r, 0, 1+r.IntN(modelShards)), new(web) // the run replaces the transport
	for i := range s.configs {
		s.configs[i] = shard.Config{Count: count, Named: count == 0, Addr: webAddr(i), Transport: transport}
	}
	for _, set := range modelOptions {
		if r.IntN(5) < 2 {
			for i := range s.configs {
				set(r, &s.configs[i])
			}
		}
	}
	s.network, s.opaque = oneOf(r, 0, time.Millisecond, 20*time.Millisecond), r.IntN(4) == 0
	actions := []string{"request"}
	for _, name := range slices.Sorted(maps.Keys(modelActions)) {
		if r.IntN(2) == 0 {
			actions = append(actions, name)
		}
	}
	for range 30 {
		s.steps = append(s.steps, step{
			action: oneOf(r, actions...), node: r.IntN(modelNodes), number: r.IntN(modelShards),
			definition: shard.Definition{Weight: oneOf(r, 0, 0, 3), Labels: oneOf(r, nil, nil, map[string]string{"gpu": "yes"})},
			length:     oneOf(r, 100*time.Millisecond, 2*time.Second, 8*time.Second),
			pause:      oneOf(r, 0, 0, 30*time.Millisecond, 300*time.Millisecond, 1500*time.Millisecond),
		})
	}
	return s
}

func TestTheModelDrawsEveryOptionAndCallsEveryMethod(t *testing.T) {
	drawn := map[string]bool{
		"Definition.Name": true, // from step.number
		// Every run calls these.
		"Run": true, "Handler": true, "Of": true, "Owner": true, "OwnerOf": true, "Status": true, "Close": true, "Delete": true,
	}
	note := func(v reflect.Value) {
		for field, value := range v.Fields() {
			name := v.Type().Name() + "." + field.Name
			drawn[name] = drawn[name] || !value.IsZero()
		}
	}
	for seed := range uint64(100) {
		s := drawScenario(seed)
		note(reflect.ValueOf(s.configs[0]))
		for _, step := range s.steps {
			drawn[step.action] = true
			note(reflect.ValueOf(step.definition))
		}
	}
	for method := range reflect.TypeFor[*shard.Group]().Methods() {
		assert.True(t, drawn[method.Name], "the model never calls Group.%s: add it to modelActions", method.Name)
	}
	for name, ok := range drawn {
		assert.True(t, ok, "the model never sets %s: add it to drawScenario", name)
	}
}
