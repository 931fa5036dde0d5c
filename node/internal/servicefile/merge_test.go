package servicefile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/servicefile"
)

func TestAServiceCanMergeAnother(t *testing.T) {
	const first = "services:\n- &db {name: db, addr: ':1', meta: {<<: text}, checks: [&check {tcp: ':1', every: 5s}]}\n"
	all, err := servicefile.Parse(first + "- {<<: *db, addr: ':2', checks: [{<<: *check, tcp: ':2'}]}")
	require.NoError(t, err)
	require.Contains(t, all, "db at :2")

	_, err = servicefile.Parse(first + "- {<<: *db, addr: ':2', tags: [! primary]}")
	require.ErrorContains(t, err, `line 3: "!" is a YAML tag`)
}
