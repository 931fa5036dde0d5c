package clients

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/workqueue"
)

var scriptSetup = map[string]string{
	"py": "import clatter, os, signal, sys, threading, time\nclient = clatter.Client(sys.argv[1], ttl=600)\n",
	"js": "import { Client } from './clatter.mjs';\nconst client = new Client([process.argv[2]], { ttlMs: 600000 });\n",
}

// script runs code that has a client of the agent.
func (l language) script(t *testing.T, a agent, code string) (*proc.Process, func() string) {
	return launch(t, l.program(t, scriptSetup[l.name]+code, nil, "http://"+a.API))
}

func TestAForkedChildLeavesItsParentsLockAndTaskAlone(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
def handle(task):
    with client.lock("l") as hold:
        for end in (sys.exit, client.close, lambda: 1 / 0):
            if os.fork() == 0:
                end()
                return "child"
            os.wait()
        hold.put("k", b"")
    client.close()
    return "parent"
id = client.submit("q", 1, maxAttempts=1)
client.work("q", handle)
print(client.call("WaitTask", queue="q", id=id, waitMs=60000)["resultJson"])`)
	require.Equal(t, `"parent"`, next())
}

func TestAForkedChildDoesNotRelyOnALockThatItsParentHasFreed(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
freed, tell = os.pipe()
with client.lock("l") as hold:
    if os.fork() == 0:
        os.read(freed, 1)
        print(hold.valid, hold.reason or "none")
        os._exit(0)
os.write(tell, b"x")
os.wait()`)
	require.Equal(t, "False lost", next())
}

func TestPythonRefusesAsyncFunctionsWithoutUsingAnAttempt(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
async def handle(lease): pass
client.submit("q", "ran", maxAttempts=1)
for use in (client.work, client.lead):
    for run in (handle, lambda lease: handle(lease)):
        try:
            use("q", run)
        except TypeError:
            print("refused", end=" ")
client.work("q", lambda task: print(task.payload))`)
	require.Equal(t, "refused refused refused refused ran", next())
}

func TestAPythonLockDecoratesOnlyPlainFunctions(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
async def later(): pass
def taken(word):
    try:
        with client.lock("m", waitMs=0):
            return "free"
    except Exception:
        return word
for use in (lambda: client.lock("m")(later), client.lock("m")(lambda: later())):
    try:
        use()
    except TypeError:
        print("refused", end=" ")
locked = client.lock("m")(taken)
print(locked("held"), locked("again"), taken("held"))`)
	require.Equal(t, "refused refused held again free", next())
}

func TestSIGTERMStillEndsAProgramThatDoesMoreThanWork(t *testing.T) {
	const idle = "\nwhile True: time.sleep(0.1)" // Python handles a signal that arrives just before a sleep only after it
	inEachLanguage(t, func(t *testing.T, l language) {
		a := startAgent(t)
		for _, code := range map[string][]string{
			"py": {
				`print("up")` + idle,
				`client.submit("q", 1); threading.Thread(target=client.work, args=("q", lambda _: print("up"))).start()` + idle,
			},
			"js": {`setInterval(() => {}, 1000); await client.submit('q', 1); await client.work('q', () => console.log('up'));`},
		}[l.name] {
			p, next := l.script(t, a, code)
			require.Equal(t, "up", next())
			require.ErrorContains(t, p.Stop(syscall.SIGTERM), "terminated")
		}
	})
}

func TestADrainHandsBackTasksThatWaitForALock(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		ctx, a := limited(t), startAgent(t)
		n := join(t, a)
		_, err := n.Mutex("taken").Lock(ctx)
		require.NoError(t, err)
		q, err := workqueue.Open[map[string]int](n, "q", workqueue.Config{})
		require.NoError(t, err)
		p, next := l.script(t, a, map[string]string{
			"py": `
def handle(task):
    print("waits")
    with client.lock("taken", **task.payload): pass
threading.Thread(target=client.work, args=("q", handle)).start()
client.work("q", handle)`,
			"js": `
const handle = (task) => (console.log('waits'), client.lock('taken', () => {}, task.payload));
await Promise.all([client.work('q', handle), client.work('q', handle)]);`,
		}[l.name])
		lockOptions := []map[string]int{{}, {"waitMs": 3_600_000}}
		for _, options := range lockOptions {
			_, err := q.Submit(ctx, options, workqueue.MaxAttempts(1))
			require.NoError(t, err)
			require.Equal(t, "waits", next())
		}
		require.NoError(t, p.Stop(syscall.SIGTERM))
		for range lockOptions {
			_, err := q.Reserve(ctx, longTTL)
			require.NoError(t, err)
		}
	})
}

func TestAProgramsOwnSIGTERMHandlerTakesPrecedence(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		p, next := l.script(t, startAgent(t), map[string]string{
			"py": `signal.signal(signal.SIGTERM, lambda *_: client.submit("q", 2)); client.submit("q", 1); client.work("q", lambda t: print(t.payload))`,
			"js": `process.once('SIGTERM', () => client.submit('q', 2)); await client.submit('q', 1); await client.work('q', (t) => console.log(t.payloadJson));`,
		}[l.name])
		require.Equal(t, "1", next())
		require.NoError(t, p.Signal(syscall.SIGTERM))
		require.Equal(t, "2", next())
	})
}

func TestAClientAsksItsTLSFunctionForEachCall(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		cert := t.TempDir() + "/server"
		certify(t, cert, "IP:127.0.0.1")
		a := startAgent(t, "--api-tls-cert", cert+".pem", "--api-tls-key", cert+".key")
		_, next := launch(t, l.program(t, map[string]string{
			"py": `import clatter, ssl, sys
asked = []
client = clatter.Client(sys.argv[1], tls=lambda: asked.append(1) or ssl.create_default_context(cafile=sys.argv[2]))
client.submit("q", 1); client.submit("q", 2); print(min(len(asked), 2))`,
			"js": `import { Client } from './clatter.mjs'; import { readFile } from 'node:fs/promises';
let asked = 0;
const client = new Client([process.argv[2]], { tls: async () => (asked++, { ca: await readFile(process.argv[3]) }) });
await client.submit('q', 1); await client.submit('q', 2); console.log(String(Math.min(asked, 2)));`,
		}[l.name], nil, "https://"+a.API, cert+".pem"))
		require.Equal(t, "2", next())
	})
}

func TestTheAdviceAfterSysExitInAThreadEndsTheProgram(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	for i, work := range []string{
		`asyncio.run(asyncio.to_thread(client.work, queue, handle))`,
		`worker = threading.Thread(target=client.work, args=(queue, handle)); worker.start(); worker.join()`,
	} {
		for advice, status := range map[string]int{"client.close()": 3, "os._exit(1)": 1} {
			p, next := languages[0].script(t, a, fmt.Sprintf(`
import asyncio
queue = "q%d-%d"
def handle(task):
    print(task.payload)
    if task.payload == "fails":
        raise ValueError()
    if task.payload == "exits":
        sys.exit(2)
    %s
for payload in "fails", "exits", "ends":
    client.submit(queue, payload, maxAttempts=1)
%s
sys.exit(3)`, i, status, advice, work))

			require.Equal(t, []string{"fails", "exits", "ends"}, []string{next(), next(), next()})
			require.ErrorContains(t, p.Wait(), fmt.Sprint("exit status ", status))
			require.Equal(t, 1, strings.Count(p.Stderr.String(), "call "+advice), "only sys.exit gets the advice")
		}
	}
}

func TestAPythonErrorCrossesAProcessPool(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
from concurrent.futures import ProcessPoolExecutor
def read():
    client.call("Get", key="missing")
if __name__ == "__main__":
    with ProcessPoolExecutor(1) as pool:
        error = pool.submit(read).exception()
    print(error.reason, error.outcome, str(error).count("not-found: "))`)
	require.Equal(t, "not-found not-applied 1", next())
}
