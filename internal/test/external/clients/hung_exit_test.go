package clients

import (
	"cmp"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// stuckWorker has a handler that never returns. It reports that it is still running early in the drain, moves the
// client's clock to the end of the drain, and reports that again.
var stuckWorker = map[string]string{
	"py": `
clock, ahead = time.monotonic, 0
time.monotonic = lambda: clock() + ahead
def handle(task):
    global ahead
    print("began")
    while not (task.stopping or task.closing):
        time.sleep(0.05)
    print("told")
    while not task.closing:
        time.sleep(0.05)
    time.sleep(1.5)
    print("draining")
    ahead = 15
    time.sleep(1.5)
    print("kept")
    time.sleep(3600)
client = clatter.Client(sys.argv[1], token=sys.argv[2])
client.work("q", handle, max_hung=int(sys.argv[3]) if sys.argv[3] else None)`,
	"js": `
import { setTimeout as sleep } from 'node:timers/promises';
const clock = performance.now.bind(performance);
let ahead = 0;
performance.now = () => clock() + 1000 * ahead;
const worker = new Client([process.argv[2]], { token: process.argv[3] });
if (process.argv[5]) process.on(process.argv[5], () => worker.close());
await worker.work('q', async (task) => {
  console.log('began');
  while (!task.stopping && !task.closing) await sleep(50);
  console.log('told');
  while (!task.closing) await sleep(50);
  await sleep(1500);
  console.log('draining');
  ahead = 15;
  await sleep(1500);
  console.log('kept');
  await sleep(3600000);
}, { maxHung: process.argv[4] ? Number(process.argv[4]) : undefined });
if (process.argv[5]) process.exit(0);`,
}

// promptExit shortens the time between the end of a drain and the termination.
var promptExit = map[string]map[string]string{
	"py": {"_EXIT = 5.0": "_EXIT = 0.1"},
	"js": {"EXIT_MS = 5000": "EXIT_MS = 100"},
}

// stuckTask describes what becomes of the task of a stuckWorker.
type stuckTask struct {
	reason, message string // with which the agent refuses to extend the task; it extends it if they are empty
	duringDrain     bool   // it refuses only once the drain has begun
	timeout         string // a field of the grant
	maxHung         string
	ttl             time.Duration // longTTL by default
}

// start returns a stuckWorker that is ready for its signal, and a function that checks that it then drains.
func (s stuckTask) start(t *testing.T, l language, args ...string) (p *proc.Process, awaitDrain func()) {
	var refusing atomic.Bool
	refusing.Store(s.reason != "" && !s.duringDrain)
	urls := scriptedAgents(t, func(x exchange) {
		switch {
		case x.method == "OpenSession":
			x.answer(`{"session":"1","ttlMs":%d}`, cmp.Or(s.ttl, longTTL).Milliseconds())
		case x.method == "ReserveTask":
			const task = `{"task":{"reservation":"r","id":"d1","attempt":1,"lastAttempt":false,"submittedUnixMs":"1","token":"7","validForMs":600000,"payloadJson":"1"%s}}`
			x.answer(task, s.timeout)
		case x.method == "ExtendTask" && refusing.Load():
			x.w.Header().Set("Clatter-Reason", s.reason)
			x.w.WriteHeader(http.StatusBadRequest)
			x.answer(`{"message":%q}`, s.message)
		default:
			x.answer(renewed, 600000)
		}
	})

	args = append([]string{urls[0], token, s.maxHung}, args...)
	p, next := launch(t, l.program(t, scriptSetup[l.name]+stuckWorker[l.name], promptExit[l.name], args...))
	require.Equal(t, "began", next())
	toldBefore := refusing.Load() || s.timeout != ""
	if toldBefore {
		require.Equal(t, "told", next())
	}

	return p, func() {
		if !toldBefore {
			require.Equal(t, "told", next())
		}
		refusing.Store(s.reason != "")
		require.Equal(t, "draining", next())
	}
}

func TestSIGTERMEndsAWorkerAfterItsDrainIfItsHandlerHangs(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		for name, task := range map[string]stuckTask{
			"cancelled":                    {reason: "lost", message: "task cancelled"},
			"cancelled during the drain":   {reason: "lost", message: "task cancelled", duringDrain: true},
			"cancelled, with overlaps":     {reason: "lost", message: "task cancelled", maxHung: "1"},
			"lost with its session":        {reason: "session-expired", message: "scripted"},
			"timed out and still reserved": {timeout: `,"timeoutMs":"1"`},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				p, awaitDrain := task.start(t, l)

				require.NoError(t, p.Signal(syscall.SIGTERM))
				awaitDrain()
				require.ErrorContains(t, p.Wait(), "signal: terminated")
			})
		}
	})
}

func TestAHandlerWhoseAttemptCanStillSucceedOutlastsTheDrain(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		p, awaitDrain := stuckTask{}.start(t, l)

		require.NoError(t, p.Signal(syscall.SIGTERM))
		awaitDrain()
		line, err := p.Line()
		require.NoError(t, err)
		require.Equal(t, "kept", line)
	})
}

func TestSIGINTEndsAWorkerWhoseCancelledHandlerHangs(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		p, _ := stuckTask{reason: "lost", message: "task cancelled"}.start(t, l)
		require.ErrorContains(t, p.Stop(syscall.SIGINT), "signal: interrupt")
	})
}

func TestANodeProgramThatClosesItsClientOnSIGTERMOutlastsACancelledHandler(t *testing.T) {
	t.Parallel()
	task := stuckTask{reason: "lost", message: "task cancelled", ttl: 10 * time.Second}
	p, awaitDrain := task.start(t, languages[1], "SIGTERM")

	require.NoError(t, p.Signal(syscall.SIGTERM))
	awaitDrain()
	require.NoError(t, p.Wait())
}

func TestANodeProgramThatClosesItsClientWithoutSIGTERMWaitsForACancelledHandler(t *testing.T) {
	t.Parallel()
	task := stuckTask{reason: "lost", message: "task cancelled", ttl: 10 * time.Second}
	p, awaitDrain := task.start(t, languages[1], "SIGINT")

	require.NoError(t, p.Signal(syscall.SIGINT))
	awaitDrain()
	line, err := p.Line()
	require.NoError(t, err)
	require.Equal(t, "kept", line)
}
