package clients

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// drainingWorker finishes its task once it is closing, in a program that would otherwise run forever.
var drainingWorker = map[string]string{
	"py": `
def handle(task):
    print("started")
    while not task.closing:
        task.sleep(0.05)
    print("finished")
client.submit("q", 1)
client.work("q", handle)
print("returned")
time.sleep(3600)`,
	"js": `
setInterval(() => {}, 1000);
await client.submit('q', 1);
await client.work('q', async (task) => {
  console.log('started');
  while (!task.closing) await task.sleep(50);
  console.log('finished');
});
console.log('returned');`,
}

func TestSIGTERMDrainsAWorkerBesideALibrarysHook(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		for name, hook := range map[string]map[string]string{
			"py": {
				"chains": `previous = signal.signal(signal.SIGTERM, lambda *args: previous(*args))`,
				"raises": `previous = signal.signal(signal.SIGTERM, lambda n, _: (signal.signal(n, previous), signal.raise_signal(n)))`,
			},
			"js": {
				"signal-exit":     `(await import('node:module')).createRequire(import.meta.url)('signal-exit').onExit(() => console.log('exits'));`,
				"raises if alone": `process.once('SIGTERM', () => process.listenerCount('SIGTERM') || process.kill(process.pid, 'SIGTERM'));`,
			},
		}[l.name] {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				p, next := l.script(t, startAgent(t), hook+drainingWorker[l.name])
				require.Equal(t, "started", next())
				require.NoError(t, p.Signal(syscall.SIGTERM))
				require.Equal(t, []string{"finished", "returned"}, []string{next(), next()})
				if name != "chains" { // which leaves the exit to the program
					require.ErrorContains(t, p.Wait(), "terminated")
				}
			})
		}
	})
}

func TestAProgramThatHandlesSIGTERMDecidesWhenToExit(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		p, next := l.script(t, startAgent(t), map[string]string{
			"py": `
previous = signal.signal(signal.SIGTERM, lambda *args: previous(*args))
client.submit("q", 1); client.work("q", lambda _: print("up"))
with client.lock("cleanup") as hold: hold.sleep(7)`,
			"js": `
(await import('node:module')).createRequire(import.meta.url)('signal-exit').onExit(() => {});
process.on('SIGTERM', () => client.close());
await client.submit('q', 1); await client.work('q', () => console.log('up')); setTimeout(() => {}, 7000);`,
		}[l.name])
		require.Equal(t, "up", next())
		require.NoError(t, p.Stop(syscall.SIGTERM))
	})
}

func TestAPythonSignalHandlerCanStillEndTheProgramDuringATask(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	for raised, end := range map[string]string{"SystemExit(7)": "status 7", "KeyboardInterrupt": "interrupt", "BaseException": "status 1"} {
		p, next := languages[0].script(t, a, `
def stop(*_):
    raise `+raised+`
def handle(task):
    print("up")
    while True:
        time.sleep(0.05)
signal.signal(signal.SIGTERM, stop)
client.submit("q", 1); client.work("q", handle)`)
		require.Equal(t, "up", next())
		require.ErrorContains(t, p.Stop(syscall.SIGTERM), end)
	}
}

// A signal that another thread receives interrupts no system call of the main thread. Neither does one
// that arrives just before the call, which a test cannot arrange.
func TestPythonHandlesASignalThatDidNotInterruptTheClientsWait(t *testing.T) {
	t.Parallel()
	a := startAgent(t)
	for name, wait := range map[string]string{
		"lock":  `with client.lock("taken"), client.lock("taken"): pass`,
		"task":  `client.call("WaitTask", queue="q", id=client.submit("q", 1), waitMs=3_600_000)`,
		"sleep": `with client.lock("free") as hold: hold.sleep(3600)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, _ := languages[0].script(t, a, "threading.Timer(2, signal.raise_signal, [signal.SIGTERM]).start()\n"+wait)
			require.ErrorContains(t, p.Wait(), "terminated")
		})
	}
}

func TestSIGTERMDrainsAndEndsProcess1(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		printPID := map[string]string{"py": "print(os.getpid())", "js": "console.log(String(process.pid));"}
		cmd := l.program(t, scriptSetup[l.name]+printPID[l.name]+drainingWorker[l.name], nil, "http://"+startAgent(t).API)
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		}
		p, next := launch(t, cmd)
		require.Equal(t, []string{"1", "started"}, []string{next(), next()})
		require.ErrorContains(t, p.Stop(syscall.SIGTERM), "status 143")
		require.Equal(t, "finished", next())
	})
}

func TestANodeProgramCanStillKillItselfAfterItsCleanup(t *testing.T) {
	t.Parallel()
	p, next := languages[1].script(t, startAgent(t), `process.once('SIGTERM', () => setTimeout(() => process.kill(process.pid), 100));`+drainingWorker["js"])
	require.Equal(t, "started", next())
	require.ErrorContains(t, p.Stop(syscall.SIGTERM), "terminated")
	require.NotContains(t, p.Stdout.String(), "finished")
}
