//go:build linux && procedures

package cluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// operator runs a fleet of agents with the command line, the readiness probe and file operations alone.
type operator struct {
	*fleet
	cli string
}

func newOperator(t *testing.T, cli string) operator {
	return operator{newFleet(t, cli, "agent", "--http=127.0.0.1:8081"), cli}
}

// elsewhere returns an empty fleet with the same cluster name and secret, on a separate network.
func (o operator) elsewhere(store string) operator {
	other := operator{newFleetIn(o.t, o.path("elsewhere"), o.program...), o.cli}
	other.name, other.port = "other-", ":7947"
	other.write("secret", o.read("secret"))
	other.store = o.path(store)
	return other
}

func (f *fleet) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fleet) newest() int { return f.running[len(f.running)-1] }

func (f *fleet) set(settings ...string) { f.env = append(f.env, settings...) }

// try runs the command line against the node of one host.
func (o operator) try(host int, args ...string) (string, error) {
	cmd := o.net.hosts[host].command(append([]string{o.cli}, args...)...)
	cmd.Dir = o.dir
	cmd.Env = []string{"CLATTER_CLUSTER=fleet", "CLATTER_SECRET_FILE=secret", "CLATTER_ADDR=" + addresses(host)[0] + o.port}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (o operator) clatter(host int, args ...string) string {
	o.t.Helper()
	out, err := o.try(host, append(args, "--timeout=1m")...)
	require.NoError(o.t, err, "%q: %s", args, out)
	return out
}

func (o operator) put(value string) { o.clatter(o.newest(), "kv", "put", "k", value) }

// requireValue waits until all nodes are ready, and reads the key through each.
func (o operator) requireValue(want string) {
	o.t.Helper()
	o.awaitPage("/readyz")
	for _, host := range o.running {
		require.Equal(o.t, want, o.clatter(host, "kv", "get", "k"))
	}
}

// produce starts three nodes, whose backup in store has the value "old".
func (o operator) produce(store string) {
	o.store = store
	o.grow(3)
	o.put("old")
	o.awaitSaved(store)
}

// awaitSaved waits until a backup has all writes so far. An idle cluster saves none, so it keeps writing.
func (o operator) awaitSaved(store string) {
	for range 2 { // the first may have begun earlier
		old := o.files(store, "[0-9]*.backup")
		o.clatter(o.newest(), "kv", "put", "filler", "x")
		o.await("a backup in "+store, func() bool {
			return slices.ContainsFunc(o.files(store, "[0-9]*.backup"), func(name string) bool { return !slices.Contains(old, name) })
		})
	}
}

// requireAfterRestart replaces all nodes at once, so the value must come from the store.
func (o operator) requireAfterRestart(want string) {
	o.t.Helper()
	o.stop(syscall.SIGTERM, len(o.running))
	o.start(3)
	o.requireValue(want)
}

// awaitText waits until the output of read matches a pattern, whatever its case and line breaks, and returns the submatches.
func (o operator) awaitText(source, pattern string, read func() string) (match []string) {
	var text string
	defer func() { o.t.Logf("%s: %s", source, text) }()
	o.await(source+" to say "+pattern, func() bool {
		text = strings.Join(strings.Fields(read()), " ")
		match = regexp.MustCompile("(?i)" + pattern).FindStringSubmatch(text)
		return match != nil
	})
	return match
}

func (o operator) awaitDoctor(host int, pattern string) []string {
	return o.awaitText("doctor", pattern, func() string {
		out, _ := o.try(host, "doctor") // it fails when it finds something
		return out
	})
}

func (o operator) readiness(host int) string {
	out, _ := o.net.hosts[host].command("curl", "-s", "--noproxy", "*", "--max-time", "30", "-w", " status %{http_code}", "http://127.0.0.1:8081/readyz").Output()
	return string(out)
}

func (o operator) awaitReady(hosts ...int) {
	for _, host := range hosts {
		o.awaitText("/readyz", "status 200$", func() string { return o.readiness(host) })
	}
}

var pointsToLeader = regexp.MustCompile(`see the log of its leader, fleet-(\d+)`)

// awaitAdvice waits until both the readiness probe of a node and doctor match a pattern. Only the leader
// of a new cluster reads the store, so the probe is asked there if the node points to it.
func (o operator) awaitAdvice(host int, pattern string) []string {
	o.awaitText("/readyz", pattern+".*status 503$", func() string {
		answer := o.readiness(host)
		if match := pointsToLeader.FindStringSubmatch(answer); match != nil {
			leader, err := strconv.Atoi(match[1])
			require.NoError(o.t, err)
			return o.readiness(leader)
		}
		return answer
	})
	return o.awaitDoctor(host, pattern)
}

func (o operator) awaitHealthy() {
	o.awaitText("doctor", "^healthy$", func() string {
		if out, err := o.try(o.newest(), "doctor"); err != nil || strings.Contains(out, "another cluster") {
			return out
		}
		return "healthy"
	})
}

// files lists the cluster's folder in a store.
func (f *fleet) files(store, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(f.path(store), "fleet", pattern))
	require.NoError(f.t, err)
	return names
}

// copyFolder copies the claims first, and then the other files, as docs/operate/backups.md says.
func (o operator) copyFolder(from, to string) {
	folder := filepath.Join(o.path(to), "fleet")
	require.NoError(o.t, os.MkdirAll(folder, 0o700))
	for _, claims := range []bool{true, false} {
		for _, name := range o.files(from, "*") {
			data, err := os.ReadFile(name)
			if errors.Is(err, fs.ErrNotExist) || strings.HasSuffix(name, ".claim") != claims {
				continue
			}
			require.NoError(o.t, err)
			require.NoError(o.t, os.WriteFile(filepath.Join(folder, filepath.Base(name)), data, 0o600))
		}
	}
}

func (o operator) moveAway(paths ...string) {
	require.NotEmpty(o.t, paths)
	aside, err := os.MkdirTemp(o.dir, "aside")
	require.NoError(o.t, err)
	for _, path := range paths {
		require.NoError(o.t, os.Rename(path, filepath.Join(aside, filepath.Base(path))))
	}
}

// grant links a name to the store "backups". The link stands for a key to the store, which expires when it is moved away.
func (o operator) grant(key string) string {
	require.NoError(o.t, os.Symlink("backups", o.path(key)))
	return key
}
