package founding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMoreNodesThanExpectNeedEverySeed(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Rules)
		want   string
	}{
		"all answer":          {func(*Rules) {}, ""},
		"one is silent":       {func(r *Rules) { r.Seen[2].Gone = true }, "until [d] answer"},
		"with FoundAlone":     {func(r *Rules) { r.Seen[2].Gone, r.FoundAlone = true, true }, "until [d] answer"},
		"it is not listed":    {func(r *Rules) { r.Seen[2].Gone, r.Seeds = true, r.Seeds[:3] }, ""},
		"too few are left":    {func(r *Rules) { r.Seen[1].Gone, r.Seen[2].Gone, r.Seeds = true, true, r.Seeds[:2] }, "2 of the 3"},
		"a seed only joins":   {func(r *Rules) { r.Seeds[3], r.Bystanders = "x", []string{"x"} }, ""},
		"a lookup has failed": {func(r *Rules) { r.SeedsListed = false }, "resolves without errors"},
		"no seeds":            {func(r *Rules) { r.Seeds = nil }, ""},
		"multicast":           {func(r *Rules) { r.SeedsListed, r.Multicast = false, true }, ""},
		"a complete list":     {func(r *Rules) { r.Seen, r.SeedsComplete = r.Seen[:2], true }, "until [d] answer"},
		"a balancer":          {func(r *Rules) { r.Seeds, r.Forwards = []string{"lb"}, map[string][]string{"lb": r.Seeds} }, ""},
		"session affinity":    {func(r *Rules) { r.Seeds, r.Forwards = []string{"lb"}, map[string][]string{"lb": {"a"}} }, "never leads to b"},
	} {
		r := Rules{Expect: 3, Voters: 3, Self: Identity{ID: 1, Addr: "a"}, Seeds: []string{"a", "b", "c", "d"}, SeedsListed: true}
		for i, addr := range r.Seeds[1:] {
			r.Seen = append(r.Seen, Candidate{ID: uint64(i + 2), Name: addr, Addr: addr, Digest: r.Digest()})
		}
		c.change(&r)
		if err := r.Judge(time.Hour); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}
