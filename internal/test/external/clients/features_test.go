package clients

import (
	"encoding/json"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func TestAHolderIsToldWhyItMustStop(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a, spare := limited(t), startAgent(t), startAgent(t)
		n, urls := join(t, a), []string{"http://" + a.API, "http://" + spare.API}
		_, holder := l.probe(t, "lock", "report", longTTL, urls)
		require.Regexp(t, `^has \d+$`, holder())
		_, other := l.probe(t, "try", "report", longTTL, urls)
		require.Equal(t, "fails locked not-applied", other())
		require.NoError(t, n.Mutex("report").Revoke(ctx, time.Hour, "a test"))
		require.Equal(t, "stops revoked valid", holder())
		require.Equal(t, "released", holder())
		_, err := n.Mutex("report").Lock(ctx)
		require.NoError(t, err, "the client gives the lock back")

		_, leader := l.probe(t, "lead", "scheduler", longTTL, urls)
		require.Regexp(t, `^has \d+$`, leader())
		require.NoError(t, a.process.Signal(syscall.SIGTERM))
		require.Equal(t, "stops closing valid", leader())
		require.Regexp(t, `^has \d+$`, leader(), "it campaigns again through the next agent")
	})
}

func TestADeadCallerLosesItsLockAlthoughItsAgentLives(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	p, holder := languages[0].probe(t, "lock", "report", 10*time.Second, []string{"http://" + a.API})
	require.Regexp(t, `^has \d+$`, holder())
	require.NoError(t, p.Signal(syscall.SIGKILL))
	_, err := join(t, a).Mutex("report").Lock(limited(t))
	require.NoError(t, err)
	require.Contains(t, run(t, clatter, "doctor", "--output", "json", "--addr", a.Addr), "api_expired")
}

func TestAWorkerOverTLSSeesCancellationsAndExactNumbers(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		cert := t.TempDir() + "/server"
		certify(t, cert, "IP:127.0.0.1")
		a := startAgent(t, "--api-tls-cert", cert+".pem", "--api-tls-key", cert+".key", "--api-token-file", tokenFile(t))
		ctx, urls, ca := limited(t), []string{"https://" + a.API}, "PROBE_CA="+cert+".pem"
		q, err := workqueue.Open[string](join(t, a), "jobs", workqueue.Config{})
		require.NoError(t, err)
		_, distrustful := l.probe(t, "lock", "report", longTTL, urls)
		require.Equal(t, "fails unauthenticated not-applied", distrustful())
		_, worker := l.probe(t, "work", "jobs", longTTL, urls, ca)

		id, err := q.Submit(ctx, "wait")
		require.NoError(t, err)
		require.Regexp(t, `^has \d+$`, worker())
		require.NoError(t, q.Cancel(ctx, id, "a test"))
		require.Equal(t, "stops lost invalid", worker())

		const exact = `[19.99,20,1.000000000000000001,18446744073709551617,"é"]`
		_, producer := l.probe(t, "submit", "jobs", longTTL, urls, ca, "PROBE_PAYLOAD="+exact)
		answer := run(t, "curl", "-s", "--cacert", cert+".pem", "-H", "Authorization: Bearer "+token,
			"--json", fmt.Sprintf(`{"queue":"jobs","id":%q}`, producer()), "https://"+a.url("WaitTask"))
		var echoed struct{ ResultJSON string }
		require.NoError(t, json.Unmarshal([]byte(answer), &echoed))
		require.Equal(t, exact, echoed.ResultJSON, answer)
	})
}
