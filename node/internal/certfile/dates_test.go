package certfile_test

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func certificateChecks(t *testing.T, n *node.Node) (checks []string) {
	d := doctor.New(n)
	survey, err := d.Survey(t.Context())
	require.NoError(t, err)
	findings, err := d.Examine(t.Context(), survey)
	require.NoError(t, err)
	for _, f := range findings {
		if strings.HasPrefix(f.Check, "certificate") {
			checks = append(checks, f.Check)
		}
	}
	return checks
}

func TestACertificateThatExpiresInPlaceIsReportedEarlyAndUntilItIsRenewed(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		ca, began := newAuthority(t, "ca"), time.Now()
		v := newVolume(t, ca.issue(t, "n0", -time.Minute, 40*time.Second))
		own := newVolume(t, ca.issue(t, "n1", 0, time.Minute)).config(t)
		own.Certificates[0].Leaf = nil // as if the program had loaded it
		var log logtest.Buffer
		n := startPair(t, &log, v.config(t), own).Node(0)
		checksAt := func(d time.Duration) []string {
			time.Sleep(time.Until(began.Add(d)))
			return certificateChecks(t, n)
		}
		require.Empty(t, checksAt(25*time.Second))
		require.Equal(t, []string{"certificate_expiring"}, checksAt(32*time.Second))
		require.Equal(t, []string{"certificate_invalid"}, checksAt(42*time.Second))
		v.publish(t, ca.issue(t, "n0", 0, time.Hour))
		require.Empty(t, checksAt(48*time.Second))
		require.Equal(t, []int{1, 1}, []int{log.Count("expires soon"), log.Count("is not valid")})
		require.Equal(t, []string{"certificate_invalid"}, checksAt(62*time.Second), "that of n1")
	})
}

// reload follows a volume without the checks of a node, as the API does.
func (v volume) reload(t *testing.T) *conffile.Files {
	file, err := certfile.Paths{CA: v.path("ca.crt"), Cert: v.path("tls.crt"), Key: v.path("tls.key")}.Open(certfile.Paths{})
	require.NoError(t, err)
	state := new(conffile.Files)
	_, stop := certfile.Reload(file, state, "c", slog.New(slog.DiscardHandler), func(*tls.Config) error { return nil })
	t.Cleanup(stop)
	return state
}

func TestAnExpiredCertificateNeverReplacesAGoodOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, callers := newAuthority(t, "ca"), newAuthority(t, "callers")
		v := newVolume(t, ca.issue(t, "api", 0, time.Hour).trusting(callers.pem))
		state := v.reload(t)
		v.publish(t, ca.issue(t, "api", -time.Hour, -time.Minute).trusting(callers.pem))
		time.Sleep(settle)
		require.Contains(t, state.Problems()["c"], "has expired")
		require.Empty(t, state.Certificates()["c"].Problem)
		require.Contains(t, v.reload(t).Certificates()["c"].Problem, "has expired", "at the start")
	})
}

func TestOnlyTheAuthoritiesThatACertificateNeedsLimitIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		problem := func(f files) string { return newVolume(t, f).reload(t).Certificates()["c"].Problem }
		old := newAuthority(t, "old")
		long := old.issue(t, "n0", 0, 24*time.Hour)
		time.Sleep(time.Hour - time.Second)
		require.Contains(t, problem(long), `"CN=old" expires at`)
		time.Sleep(2 * time.Second)
		require.Contains(t, problem(long), `"CN=old" has expired`)
		next := newAuthority(t, "next")
		require.Contains(t, problem(files{next.pem, long.cert + old.pem, long.key}), `"CN=old" has expired`)
		good := next.issue(t, "n0", 0, time.Hour)
		require.Empty(t, problem(files{old.pem + next.pem, good.cert + old.pem, good.key}))
		require.Empty(t, problem(files{old.pem, good.cert + old.pem, good.key}))
	})
}
