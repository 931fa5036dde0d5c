package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// suspendedHolder steps the time of day in both directions, and then moves the clocks as two suspends do.
// Its lock is promised for eight minutes.
var suspendedHolder = map[string]string{
	"py": `
step = slept = 0
wall, read = time.time, time.clock_gettime
time.time = lambda: wall() + step + slept
time.clock_gettime = lambda clock: read(clock) + {time.CLOCK_BOOTTIME: slept, time.CLOCK_REALTIME: step + slept}.get(clock, 0)
def suspend():
    global slept
    slept = 7200
with clatter.Client(sys.argv[1], token=sys.argv[2]).lock("l") as hold:
    for step, slept in (3600, 0), (-3600, 0), (-3600, 60):
        print("valid" if hold.valid else hold.reason)
    threading.Timer(0.1, suspend).start()
    try:
        hold.sleep(3600)
    finally:
        print(hold.reason)`,
	"js": `
import os from 'node:os';
let step = 0, slept = 0;
const [wall, uptime] = [Date.now, os.uptime];
Date.now = () => wall() + 1000 * (step + slept);
os.uptime = () => uptime() + slept;
await new Client([process.argv[2]], { token: process.argv[3] }).lock('l', async (hold) => {
  for ([step, slept] of [[3600, 0], [-3600, 0], [-3600, 60]]) console.log(hold.valid ? 'valid' : hold.reason);
  setTimeout(() => (slept = 7200), 100);
  await hold.sleep(3600000).finally(() => console.log(hold.reason));
});`,
}

func TestASuspendCountsAgainstALeaseAndTheTimeOfDayDoesNot(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		urls := scriptedAgents(t, func(x exchange) {
			switch x.method {
			case "OpenSession":
				x.answer(opened, 1)
			case "Lock":
				x.answer(granted, "1", 480000)
			default:
				x.disconnect()
			}
		})
		_, next := launch(t, l.program(t, scriptSetup[l.name]+suspendedHolder[l.name], nil, urls[0], token))
		require.Equal(t, []string{"valid", "valid", "valid", "expired"}, []string{next(), next(), next(), next()})
	})
}
