package changeindex

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func tableName(i int) string { return fmt.Sprintf("key/%012x", uint32(i)*2654435761) }

func TestANameOrderFindsWhatAListFinds(t *testing.T) {
	var order nameOrder
	var all []string
	for i := range 7*shortestRun + 9 {
		order.add(tableName(i))
		if all = append(all, tableName(i)); i%97 != 0 {
			continue
		}
		require.Equal(t, slices.Sorted(slices.Values(all)), order.sorted())
		for _, prefix := range []string{"", "key/0000a", tableName(i), tableName(i / 2), "z"} {
			var found []string
			require.False(t, order.anyWithPrefix(prefix, func(name string) bool { found = append(found, name); return false }))
			slices.Sort(found)
			want := slices.DeleteFunc(order.sorted(), func(name string) bool { return !strings.HasPrefix(name, prefix) })
			require.True(t, slices.Equal(want, found), "prefix %q", prefix)
			require.Equal(t, len(want) > 0, order.anyWithPrefix(prefix, func(string) bool { return true }))
		}
	}
}
