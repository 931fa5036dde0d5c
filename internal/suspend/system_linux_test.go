package suspend

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A namespace in which the clock that counts suspend is an hour ahead looks like a machine
// that has been suspended for an hour.
func TestTheSystemSaysHowLongItWasSuspended(t *testing.T) {
	if os.Getenv("SUSPENDED") != "" {
		require.Greater(t, Meter()(), 59*time.Minute)
		return
	}
	inside := []string{"--time", "--boottime", "3600"}
	if out, err := exec.Command("unshare", append(inside, "true")...).CombinedOutput(); err != nil {
		t.Skipf("no time namespace may be made here: %v: %s", err, out)
	}
	before := suspended()
	cmd := exec.Command("unshare", append(inside, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	cmd.Env = append(os.Environ(), "SUSPENDED=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, before, suspended(), "only suspend makes it grow")
}
