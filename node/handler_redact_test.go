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
	e := exposition{name: "m"}
	e.sample(1, "queue", "a\r\n\x1b\xff\"")
	require.Equal(t, `m{queue="a\\r\n\\x1b\\xff\""} 1`+"\n", string(e.text))
}
