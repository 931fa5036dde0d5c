package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAReplicaErrorIsServedWithoutTheKeysThatItQuotes(t *testing.T) {
	r := Report{Err: `data/raft/1.snap: key "card \"4111\"" belongs to session 7`}
	r.redact()
	require.Equal(t, `data/raft/1.snap: key (hidden) belongs to session 7`, r.Err)
}

func TestAMetricLabelHoldsNoControlCharacters(t *testing.T) {
	e := exposition{{Name: "m", Labels: []string{"queue"}}}
	e.sample(1, "a\r\n\x1b\xff\"")
	require.Contains(t, string(metricsText(e)), `m{queue="a\\r\n\\x1b\\xff\""} 1`+"\n")
}
