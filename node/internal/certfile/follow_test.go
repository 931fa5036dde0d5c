package certfile_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/nodetest"
)

// settle is long enough for a node to act on a change of its files.
const settle = 2 * time.Second

type authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
	pem  string
}

func newAuthority(t *testing.T, name string) *authority {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	cert := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	cert.Subject.CommonName = name
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, key)
	require.NoError(t, err)
	return &authority{cert, key, encode("CERTIFICATE", der)}
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// files is the content of a node's three files.
type files struct{ ca, cert, key string }

// issue returns files with a certificate that is valid between two times from now.
func (a *authority) issue(t *testing.T, name string, from, until time.Duration) files {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	leaf := &x509.Certificate{NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until), URIs: []*url.URL{{Scheme: "spiffe", Host: "test", Path: "/node/" + name}}}
	cert, err := x509.CreateCertificate(rand.Reader, leaf, a.cert, public, a.key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return files{a.pem, encode("CERTIFICATE", cert), encode("PRIVATE KEY", private)}
}

func (f files) trusting(ca string) files { return files{ca, f.cert, f.key} }

func (f files) writeTo(t *testing.T, dir string) {
	for name, text := range map[string]string{"ca.crt": f.ca, "tls.crt": f.cert, "tls.key": f.key} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

// volume is a directory like a Kubernetes Secret: each file is a link through ..data, which is swapped.
// On Windows, where links need a privilege and a link to a directory cannot be swapped, the files are rewritten.
type volume string

func newVolume(t *testing.T, f files) volume {
	v := volume(t.TempDir())
	v.publish(t, f)
	if runtime.GOOS == "windows" {
		return v
	}

	for _, name := range []string{"ca.crt", "tls.crt", "tls.key"} {
		require.NoError(t, os.Symlink(filepath.Join("..data", name), v.path(name)))
	}
	return v
}

func (v volume) path(name string) string { return filepath.Join(string(v), name) }

func (v volume) publish(t *testing.T, f files) {
	if runtime.GOOS == "windows" {
		f.writeTo(t, string(v))
		return
	}

	version := t.TempDir()
	f.writeTo(t, version)
	require.NoError(t, os.Symlink(version, v.path("..tmp")))
	require.NoError(t, os.Rename(v.path("..tmp"), v.path("..data")))
}

// config reads the volume as a program does that is configured by variables.
func (v volume) config(t *testing.T) *tls.Config {
	t.Setenv("CLATTER_TLS_CA", v.path("ca.crt"))
	t.Setenv("CLATTER_TLS_CERT", v.path("tls.crt"))
	t.Setenv("CLATTER_TLS_KEY", v.path("tls.key"))
	cfg, err := node.ConfigFromEnv()
	require.NoError(t, err)
	return cfg.TLS
}

// startPair starts the voter n0, which logs to log, and its client n1.
func startPair(t *testing.T, log *logtest.Buffer, configs ...*tls.Config) *nodetest.Cluster {
	return nodetest.New(t, 2, nodetest.Configure(func(i int, c *node.Config) {
		c.TLS, c.Expect, c.FoundAlone = configs[i], 1, true
		if i == 0 {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
		} else {
			c.Expect, c.NonVoter = 0, true
		}
	}))
}

// reconnect cuts the network until every connection has ended, and then needs a new one.
func reconnect(t *testing.T, c *nodetest.Cluster) error {
	c.Isolate(1)
	time.Sleep(time.Minute)
	c.Heal()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := c.Node(1).KV("").Put(ctx, "k", nil)
	return err
}

// problemOf returns what doctor says about the node's files, and checks that the metric agrees.
func problemOf(t *testing.T, n *node.Node) (problem string) {
	t.Helper()
	d := doctor.New(n)
	survey, err := d.Survey(t.Context())
	require.NoError(t, err)
	findings, err := d.Examine(t.Context(), survey)
	require.NoError(t, err)
	want := node.Sample{Labels: []string{"node certificate"}}
	for _, f := range findings {
		if f.Check == "reload_failed" {
			problem, want.Value = f.Problem, 1
		}
	}
	metrics, err := n.Metrics(t.Context())
	require.NoError(t, err)
	var got []node.Sample
	for _, m := range metrics {
		if m.Name == "clatter_reload_failed" {
			got = m.Samples
		}
	}
	require.Equal(t, []node.Sample{want}, got)
	return problem
}

func TestNodesReconnectAfterTheirFirstCertificatesHaveExpired(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		old, next := newAuthority(t, "old"), newAuthority(t, "next")
		var first, second [2]files
		var volumes [2]volume
		for i := range volumes {
			first[i], second[i] = old.issue(t, fmt.Sprint("n", i), 0, time.Minute), next.issue(t, fmt.Sprint("n", i), 0, time.Hour)
			volumes[i] = newVolume(t, first[i])
		}
		var log logtest.Buffer
		c := startPair(t, &log, volumes[0].config(t), volumes[1].config(t).Clone())

		for i, v := range volumes {
			v.publish(t, first[i].trusting(old.pem+next.pem))
		}
		time.Sleep(settle)
		for i, v := range volumes {
			v.publish(t, files{old.pem + next.pem, second[i].cert, first[i].key})
			time.Sleep(400 * time.Millisecond)
			v.publish(t, second[i].trusting(old.pem+next.pem))
		}
		require.NoError(t, reconnect(t, c))
		require.Zero(t, log.Count("cannot be used"), "a brief mismatch is not reported")

		for i, v := range volumes {
			v.publish(t, second[i])
		}
		require.NoError(t, reconnect(t, c))
		require.Empty(t, problemOf(t, c.Node(0)))

		volumes[1].publish(t, old.issue(t, "n1", 0, time.Hour).trusting(old.pem+next.pem))
		require.Error(t, reconnect(t, c), "n0 no longer trusts the old authority")
	})
}

func TestUnusableFilesAreReportedAndTheLastGoodOnesStay(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		ca, other := newAuthority(t, "ca"), newAuthority(t, "other")
		good := ca.issue(t, "n0", 0, time.Hour)
		v := newVolume(t, good)
		var log logtest.Buffer
		c := startPair(t, &log, v.config(t), newVolume(t, ca.issue(t, "n1", 0, time.Hour)).config(t))
		for _, bad := range []struct {
			files
			says string
		}{
			{files{good.ca, good.cert, ""}, "tls.key is empty"},
			{files{good.ca, ca.issue(t, "n0", 0, time.Hour).cert, good.key}, "does not match"},
			{good.trusting(ca.pem + other.pem[:100]), "ca.crt has an incomplete or damaged PEM block"},
			{ca.issue(t, "n0", -time.Hour, -time.Minute), "has expired"},
			{other.issue(t, "n0", 0, time.Hour).trusting(ca.pem), "unknown authority"},
			{ca.issue(t, "n7", 0, time.Hour), "n7"},
		} {
			before := log.Count("cannot be used")
			v.publish(t, bad.files)
			time.Sleep(3 * settle)
			require.Contains(t, problemOf(t, c.Node(0)), bad.says)
			require.Equal(t, before+1, log.Count("cannot be used"), bad.says)
		}
		require.NoError(t, reconnect(t, c))
		require.NotContains(t, log.String(), strings.Split(good.key, "\n")[1])

		v.publish(t, ca.issue(t, "n0", 3*settle, time.Hour))
		time.Sleep(settle)
		require.Contains(t, problemOf(t, c.Node(0)), "not yet valid")
		time.Sleep(3 * settle)
		require.Empty(t, problemOf(t, c.Node(0)))
	})
}

func TestAuthoritiesThatTheProgramHasAddedSurviveAReload(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		ca, added := newAuthority(t, "ca"), newAuthority(t, "added")
		v := newVolume(t, ca.issue(t, "n0", 0, time.Minute))
		config := v.config(t)
		config.RootCAs.AppendCertsFromPEM([]byte(added.pem))
		c := startPair(t, new(logtest.Buffer), config, newVolume(t, added.issue(t, "n1", 0, time.Hour).trusting(ca.pem)).config(t))
		v.publish(t, ca.issue(t, "n0", 0, time.Hour))
		require.NoError(t, reconnect(t, c))
	})
}

func TestRefusedFilesStayRefusedWhenTheGoodCertificateExpires(t *testing.T) {
	testsize.LargeRaced(t)
	synctest.Test(t, func(t *testing.T) {
		ca, other := newAuthority(t, "ca"), newAuthority(t, "other")
		v := newVolume(t, ca.issue(t, "n0", 0, time.Minute))
		var log logtest.Buffer
		c := startPair(t, &log, v.config(t), newVolume(t, ca.issue(t, "n1", 0, time.Hour)).config(t))
		v.publish(t, other.issue(t, "n0", 0, time.Hour).trusting(ca.pem))
		time.Sleep(settle)
		require.Contains(t, problemOf(t, c.Node(0)), "unknown authority")
		time.Sleep(time.Minute) // no file changes
		require.Error(t, reconnect(t, c), "the node is cut off")
		require.Contains(t, problemOf(t, c.Node(0)), "unknown authority")
	})
}

func TestOnlyAnAuthorityThatIsReplacedInOneStepIsWarnedOf(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		old, next := newAuthority(t, "old"), newAuthority(t, "next")
		first, second := old.issue(t, "n0", 0, time.Hour), next.issue(t, "n0", 0, time.Hour)
		v := newVolume(t, first)
		var log logtest.Buffer
		startPair(t, &log, v.config(t), newVolume(t, old.issue(t, "n1", 0, time.Hour)).config(t))
		for _, step := range []files{first.trusting(old.pem + next.pem), second.trusting(old.pem + next.pem), second} {
			v.publish(t, step)
			time.Sleep(settle)
		}
		require.Zero(t, log.Count("authorities refuse"))

		v.publish(t, first)
		time.Sleep(3 * settle)
		require.Equal(t, 1, log.Count("authorities refuse"))
	})
}
