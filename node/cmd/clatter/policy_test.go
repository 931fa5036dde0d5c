package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

const testPolicy = `roles:
  core: {nodes: [n1], vote: true}
  cli:
    nodes: [cli-*]
    monitor: true
    submit: [emails]
    write: [motd, service: "*"]
`

// replaceFile never shows a part of the text, however long the test is stalled.
func replaceFile(t *testing.T, path, text string) string {
	require.NoError(t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(t, os.Rename(path+".new", path))
	return path
}

func TestPolicyCheckExplainsItsVerdict(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	path := replaceFile(t, filepath.Join(t.TempDir(), "policy.yaml"), testPolicy)
	for request, want := range map[string]string{
		"":                                    "0 .*valid: 2 roles, digest",
		"cli-1 submit queue emails":           `0 allowed: role "cli" has submit on queue "emails" \(line 6\)`,
		"cli-1 work queue emails":             "7 .*only submitting",
		"cli-1 read key motd*":                "7 .*only that exact name",
		"cli-1 read key motd --site nyc":      "7 .*only at home",
		"cli-1 write service clatter-gateway": "7 .*lacks admin",
		"n2 vote":                             "7 .*no role",
		"n1 read motd":                        "2 .*a kind and a name",
	} {
		r := shell{}.run(t, append([]string{"policy", "check", path}, strings.Fields(request)...)...)
		require.Regexp(t, "^"+want, fmt.Sprint(r.code, " ", r.stdout, r.stderr), request)
	}
	replaceFile(t, path, testPolicy+"    raed: [x]\n")
	require.Contains(t, shell{}.fails(t, exitUsage, "policy", "check", path), "line 8")
	require.Contains(t, shell{}.fails(t, exitUsage, "agent", "--listen=127.0.0.1:0", "--policy-file", path), "--policy-file: "+path+" line 8")
	require.Contains(t, shell{}.with("CLATTER_POLICY_FILE=").fails(t, exitUsage, "agent", "--listen=127.0.0.1:0"), "is empty")
}

func TestAnAgentReloadsItsPolicyAndDoctorShowsWhatIsWrong(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	path := replaceFile(t, filepath.Join(t.TempDir(), "policy.yaml"), testPolicy)
	c := newCluster(t, 1, "--policy-file", path, "--http=127.0.0.1:0")
	c.addAgent(t, "--policy-file", replaceFile(t, path+"2", testPolicy)).await(t, "the node is ready")
	c.fails(t, exitRefused, "kv", "put", "other", "x")

	replaceFile(t, path, testPolicy+"    admin: true\n")
	c.agents[0].await(t, "the policy has changed")
	replaceFile(t, path, testPolicy+"    admin: [\n")
	c.agents[0].await(t, "line 8: invalid YAML")
	c.ok(t, "kv", "put", "other", "x")
	_, metrics := fetch(t, "http://"+c.agents[0].HTTP+"/metrics", "")
	require.Contains(t, metrics, `clatter_reload_failed{file="policy"} 1`)
	findings := c.run(t, "doctor", "-o=json").stdout
	require.Regexp(t, `n1 is running with a policy file that is not in force: .* line 8`, findings)
	require.Contains(t, findings, "policy_differs")
}

func TestAnAgentChecksTheServicesOfItsFileAndAnOperatorDrainsThem(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	addr := server.Listener.Addr().String()
	text := fmt.Sprintf("services:\n- name: drain\n  addr: %s\n  checks:\n  - {tcp: %[1]s, timeout: 1m}\n", addr)
	path := replaceFile(t, filepath.Join(t.TempDir(), "services.yaml"), text)
	c := newCluster(t, 1, "--services-file", path)
	eventually(t, "it is healthy", func() bool { return strings.Contains(c.run(t, "services", "drain").stdout, "healthy") })

	require.Contains(t, c.ok(t, "services", "drain", "drain", addr, "--reason", "new disk"), "draining: new disk")
	c.agents[0].await(t, `command="drain service"`)
	require.Contains(t, c.ok(t, "services", "undrain", "drain", "n1"), "healthy")
	c.fails(t, exitNotFound, "services", "drain", "drain", "n2")
	c.fails(t, exitUsage, "services", "drain", "drain")

	replaceFile(t, path, text+"  - http: "+server.URL+"\n    timeout: 1m\n")
	c.agents[0].await(t, "the file was reloaded")
	eventually(t, "the new check fails", func() bool { return strings.Contains(c.ok(t, "services"), "status 404") })
}
