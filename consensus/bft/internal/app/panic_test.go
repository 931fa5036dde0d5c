package app

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/bugtest"
)

func TestACommandThatPanicsIsLoggedAndDoesNotStopTheReplicas(t *testing.T) {
	const marker = "a key that makes the machine panic"
	defer bugtest.Inject(marker)()
	r := newRig(t)
	alice := r.login("alice")
	out := r.Apply([][]byte{r.tx("alice", commandCall(alice.next(command.OpTxn, put(marker, 1))))}, trusting)
	require.Equal(t, command.Invalid, out.Mail[0].Letter.Answers[0].Result.Code)
	require.Len(t, out.Panics, 1)
	require.Regexp(t, `(?s)log entry \d+ \(txn\).*bugtest.init`, out.Panics[0])
	require.NotContains(t, out.Panics[0], marker)
	alice.must(command.OpTxn, put("another", 1))
}
