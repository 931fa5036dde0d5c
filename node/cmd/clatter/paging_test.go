package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestKeysAreListedInRangesAndPages(t *testing.T) {
	t.Parallel()
	c := shared(t)
	for i := 10; i < 30; i++ {
		_, err := c.node(t).KV("range/").Put(t.Context(), fmt.Sprint(i), nil)
		require.NoError(t, err)
	}
	require.Contains(t, c.run(t, "kv", "ls", "range/", "--after=range/11", "--limit=010").stderr, `--after "range/21"`)
	r := c.run(t, "kv", "ls", "range/", "--reverse", "--start=range/12", "--end=range/20", "--after=range/14", "--limit=2")
	require.Regexp(t, `^KEY.*\nrange/13.*\nrange/12.*\n$`, r.stdout)
	require.NotContains(t, r.stderr, "more")
	require.Contains(t, c.fails(t, exitUsage, "kv", "ls", "range/", "--start=12"), `"range/12"`)
}

func TestListsWorkWithAndWithoutTheirVerb(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	for _, args := range [][]string{{"sagas"}, {"members", "list"}, {"limits", "ls"}} {
		c.json(t, new(any), args...)
	}
	c.fails(t, exitUsage, "sagas", "--stuck")
}
