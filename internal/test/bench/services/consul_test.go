package peers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/service/dns"
)

const (
	loopback = "127.0.0.1"
	patience = 2 * time.Minute
)

// consulPath returns the program, or "" if there is none.
func consulPath(b *testing.B) string {
	named := os.Getenv("CLATTER_TEST_CONSUL")
	path, err := exec.LookPath(cmp.Or(named, "consul"))
	if named != "" {
		require.NoError(b, err, "CLATTER_TEST_CONSUL")
	}
	return path
}

func needConsul(b *testing.B) {
	if consulPath(b) == "" {
		b.Skip("consul is not on PATH, and CLATTER_TEST_CONSUL is not set")
	}
}

// consul is one server.
type consul struct {
	ports  map[string]int
	client *http.Client
}

func (c *consul) addr(port string) string { return fmt.Sprint(loopback, ":", c.ports[port]) }

// startConsul starts a datacenter of three servers, federated with the servers in wan. The second
// answers DNS from its agent cache.
func startConsul(b *testing.B, datacenter string, wan ...*consul) []*consul {
	servers := make([]*consul, 3)
	lanSeeds, wanSeeds := []string{}, []string{}
	var reserved []io.Closer
	for i := range servers {
		c := &consul{
			ports:  map[string]int{"https": -1, "grpc": -1},
			client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}, // no proxy
		}
		for _, name := range []string{"dns", "http", "serf_lan", "serf_wan", "server"} {
			udp, tcp, err := dns.Listen(b.Context(), loopback+":0")
			require.NoError(b, err)
			c.ports[name], reserved = tcp.Addr().(*net.TCPAddr).Port, append(reserved, udp, tcp)
		}
		servers[i], lanSeeds = c, append(lanSeeds, c.addr("serf_lan"))
	}
	for _, c := range wan {
		wanSeeds = append(wanSeeds, c.addr("serf_wan"))
	}
	for _, socket := range reserved {
		require.NoError(b, socket.Close())
	}
	for i, c := range servers {
		c.start(b, map[string]any{
			"server": true, "bootstrap_expect": len(servers), "datacenter": datacenter, "node_name": fmt.Sprint("s", i), "ports": c.ports,
			"bind_addr": loopback, "client_addr": loopback, "advertise_addr": loopback, "advertise_addr_wan": loopback,
			"retry_join": lanSeeds, "retry_join_wan": wanSeeds, "retry_interval": "200ms", "retry_interval_wan": "200ms",
			"disable_update_check": true, "disable_anonymous_signature": true, "disable_remote_exec": true, "recursors": []string{},
			"log_level": "warn", "performance": map[string]any{"raft_multiplier": 1}, // as recommended for production
			"limits":     map[string]any{"http_max_conns_per_client": 4096},
			"dns_config": map[string]any{"allow_stale": true, "use_cache": i == 1},
		})
	}
	for _, c := range servers {
		c.awaitWritable(b, datacenter)
	}
	return servers
}

func (c *consul) start(b *testing.B, config map[string]any) {
	dir := b.TempDir()
	config["data_dir"] = filepath.Join(dir, "data")
	text, err := json.Marshal(config)
	require.NoError(b, err)
	path := filepath.Join(dir, "config.json")
	require.NoError(b, os.WriteFile(path, text, 0o600))

	var log bytes.Buffer
	cmd := exec.Command(consulPath(b), "agent", "-config-file", path)
	cmd.Env = []string{"CHECKPOINT_DISABLE=1"} // and none of the user's settings
	cmd.Stdout, cmd.Stderr = &log, &log
	endWithParent(cmd)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		c.client.CloseIdleConnections()
		_ = cmd.Process.Kill() // it may have failed already
		_ = cmd.Wait()         // it reports the signal
		if b.Failed() {
			b.Logf("consul %s:\n%s", config["node_name"], log.Bytes()[max(0, log.Len()-2000):])
		}
	})
}

func (c *consul) awaitWritable(b *testing.B, datacenter string) {
	require.EventuallyWithT(b, func(t *assert.CollectT) {
		_, err := c.call(b.Context(), http.MethodPut, "kv/ready?dc="+datacenter, "", nil)
		require.NoError(t, err)
	}, patience, 100*time.Millisecond)
}

// call makes a request below /v1/, decodes the answer into result unless that is nil, and returns
// the index for a blocking query.
func (c *consul) call(ctx context.Context, method, path, body string, result any) (index string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.addr("http")+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := c.client.Do(req)
	if err != nil {
		return "", err
	}
	answer, err := io.ReadAll(resp.Body)
	switch err = errors.Join(err, resp.Body.Close()); {
	case err == nil && resp.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, answer)
	case err == nil && result != nil:
		err = json.Unmarshal(answer, result)
	}
	return resp.Header.Get("X-Consul-Index"), err
}

// register adds instance i of the service "orders", with a passing TTL check. Nothing dials it.
func (c *consul) register(b *testing.B, i int) {
	_, err := c.call(b.Context(), http.MethodPut, "agent/service/register",
		fmt.Sprintf(`{"ID":"i%d","Name":"orders","Address":%q,"Port":80,"Check":{"TTL":"1h","Status":"passing"}}`, i, instanceIP(i)), nil)
	require.NoError(b, err)
}

func instanceIP(i int) string { return fmt.Sprint("127.0.1.", i+1) }
