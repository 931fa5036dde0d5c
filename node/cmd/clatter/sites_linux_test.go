package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/node/site"
)

var inNamespaces = flag.Bool("sites.namespaces", false, "run two sites in network namespaces, with ip, nft, nsenter and unshare; it takes about a minute")

// namespacesEnv carries the flag into the process that netns.Run starts.
const namespacesEnv = "CLATTER_TEST_NAMESPACES"

// datacenter is a site in a network namespace: a voter on loopback, and two gateways.
type datacenter struct {
	cluster
	name, wan string
	enter     []string // the command that runs another in the namespace
	flags     []string // of its gateways
	gateways  [2]*process
}

// exec runs a program in the namespace.
func (d *datacenter) exec(t *testing.T, args ...string) *process {
	args = slices.Concat(d.enter, args)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = d.command().Env
	return start(t, cmd)
}

// must runs each line in the namespace, and returns the output of the last.
func (d *datacenter) must(t *testing.T, lines ...string) (out string) {
	t.Helper()
	for _, line := range lines {
		args := strings.Fields(line)
		if args[0] == "clatter" {
			args[0] = binary
		}
		r := d.exec(t, args...).wait(t)
		require.Zero(t, r.code, "%s: %s", line, r.stderr)
		out = r.stdout
	}
	return out
}

func (d *datacenter) boot(t *testing.T) {
	d.env = []string{"CLATTER_SECRET=" + testSecret, "CLATTER_SITE_SECRET=" + testSiteSecret, "CLATTER_TIMEOUT=1m"}
	voter := &agentProcess{Addr: "127.0.0.1:7946", process: d.exec(t, "env", "-u", "CLATTER_SITE_SECRET", binary, "agent", "--name=voter", "--dir", t.TempDir())}
	voter.await(t, "the node is ready")
	d.agents, d.env = []*agentProcess{voter}, append(d.env, "CLATTER_ADDR="+voter.Addr)
	t.Cleanup(func() { require.NoError(t, d.stop()) })
	d.startGateway(t, 0)
	d.startGateway(t, 1)
}

func (d *datacenter) startGateway(t *testing.T, i int) {
	d.gateways[i] = d.exec(t, append([]string{
		binary, "agent", fmt.Sprint("--name=g", i), fmt.Sprint("--listen=127.0.0.1:", 7950+i), "--join=127.0.0.1:7946", "--non-voter",
		"--site", d.name, fmt.Sprint("--site-listen=", d.wan, ":", 7960+i), "--site-join=198.51.100.1:7960,198.51.100.1:7961,198.51.100.2:7960",
	}, d.flags...)...)
	d.gateways[i].await(t, "the node serves as a gateway")
}

func (d *datacenter) reaches(t *testing.T, name string) bool {
	var f federation
	require.NoError(t, json.Unmarshal([]byte(d.must(t, "clatter sites -o json")), &f))
	return slices.ContainsFunc(f.Sites, func(s site.Info) bool { return s.Name == name && s.Reachable })
}

// twoDatacenters connects the test's own namespace, fra, to a second one by a veth pair.
func twoDatacenters(t *testing.T) (fra, nyc *datacenter) {
	fra = &datacenter{name: "fra", wan: "198.51.100.1", flags: []string{"--mirror=nyc:config/=copy/"}}
	holder := fra.exec(t, "unshare", "--net", "sh", "-c", "echo entered; exec sleep 900")
	holder.await(t, "entered")
	pid := strconv.Itoa(holder.Cmd.Process.Pid)
	nyc = &datacenter{name: "nyc", wan: "198.51.100.2", enter: []string{"nsenter", "--net", "--target", pid}, flags: []string{"--export-read=config/", "--export-write=shared/"}}
	fra.must(t, "ip link add wan type veth peer name wan netns "+pid)
	for _, d := range []*datacenter{fra, nyc} {
		d.must(t, "ip link set lo up", "ip address add "+d.wan+"/24 dev wan", "ip link set wan up")
		d.boot(t)
	}
	return fra, nyc
}

func TestSitesOfRealProcessesSurviveKilledGatewaysAndACut(t *testing.T) {
	if *inNamespaces {
		t.Setenv(namespacesEnv, "1")
	}
	if os.Getenv(namespacesEnv) == "" {
		t.Skip("it takes about a minute: pass -sites.namespaces")
	}
	netns.Run(t, func(t *testing.T) {
		fra, nyc := twoDatacenters(t)
		ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
		defer cancel()
		app := fra.node(t)
		remote, added := site.Open(app).At("nyc"), int64(0)
		add := func(after string) {
			t.Helper()
			began := time.Now()
			sum, err := remote.Counter("shared/n").Add(ctx, 1)
			require.NoError(t, err, after)
			added++
			require.Equal(t, added, sum, after)
			t.Logf("a remote write %s took %v", after, time.Since(began).Round(time.Millisecond))
		}
		mirrored := func(value string) func() bool {
			return func() bool {
				e, _ := app.KV("copy/").Get(ctx, "colour") // it does not exist at first
				return string(e.Value) == value
			}
		}
		add("at the start")
		hold, err := remote.Mutex("shared/job").Lock(ctx)
		require.NoError(t, err)

		for _, d := range []*datacenter{nyc, fra} {
			for i := range d.gateways { // one of the two carries the stream
				d.gateways[i].Kill()
				add(fmt.Sprintf("after gateway %s.g%d was killed", d.name, i))
				d.startGateway(t, i)
				d.gateways[i].await(t, "a site is reachable")
			}
		}
		require.True(t, hold.Valid(), "a lost gateway costs no hold")
		nyc.must(t, "clatter kv put config/colour green")
		eventually(t, "the key is mirrored", mirrored("green"))

		for _, d := range []*datacenter{fra, nyc} {
			d.must(t, "nft add table ip cut", "nft add chain ip cut in { type filter hook input priority 0 ; }", "nft add rule ip cut in iifname wan drop")
		}
		nyc.must(t, "clatter kv put config/colour red")
		fra.must(t, "clatter kv put local works")
		nyc.must(t, "clatter lock shared/job -- true")
		require.False(t, hold.Valid(), "the hold ended before nyc freed the lock")
		require.False(t, fra.reaches(t, "nyc"))
		brief, cancelBrief := context.WithTimeout(ctx, time.Second)
		defer cancelBrief()
		_, err = remote.Counter("shared/n").Add(brief, 1)
		require.ErrorIs(t, err, site.ErrUnreachable)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.True(t, mirrored("green")())

		fra.must(t, "nft delete table ip cut")
		nyc.must(t, "nft delete table ip cut")
		add("after healing")
		eventually(t, "the mirror catches up", mirrored("red"))
		require.True(t, fra.reaches(t, "nyc"))
	})
}
