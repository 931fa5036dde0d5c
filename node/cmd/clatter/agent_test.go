package main

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

// fetch returns the answer of a server of the test. An empty host keeps the URL's.
func fetch(t *testing.T, url, host string) (status int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	req.Host, req.Close = host, true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	b, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode, string(b)
}

func TestAnAgentTakesVariablesServesHTTPAndLeaves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	events := c.start(t, "events")
	events.await(t, "leader     n1")
	plain := c.shell
	c.shell = c.with("CLATTER_NON_VOTER=yes", "CLATTER_ZONE='eu-1'", "CLATTER_LABEL=disk=ssd, note=\x1b[2J", "CLATTER_HTTP=127.0.0.1:0", "CLATTER_LOG_FORMAT=json")
	agent := c.addAgent(t)
	c.shell = plain
	agent.await(t, `"msg":"the node is ready"`)
	events.await(t, "joined     n2")

	eventually(t, "the agent is ready", func() bool {
		status, _ := fetch(t, "http://"+agent.HTTP+"/readyz", "")
		return status == http.StatusOK
	})
	_, metrics := fetch(t, "http://"+agent.HTTP+"/metrics", "")
	require.Contains(t, metrics, "clatter_raft_voters 1")

	var members []doctor.Member
	c.json(t, &members, "members")
	require.Len(t, members, 2)
	require.Equal(t, []string{doctor.RoleLeader, doctor.RoleClient}, []string{members[0].Role, members[1].Role})
	require.Equal(t, membership.StateAlive, members[1].State)
	require.Equal(t, "eu-1", members[1].Zone)
	require.Equal(t, map[string]string{"disk": "ssd", "note": "\x1b[2J"}, members[1].Labels)
	table := c.ok(t, "members")
	require.Contains(t, table, `disk=ssd, note=\x1b[2J`)
	require.NotContains(t, table, "\x1b")

	require.Contains(t, c.fails(t, exitConflict, "voters", "promote", "n2"), "n2 never votes")

	require.Equal(t, exitOK, agent.stop(t).code)
	events.await(t, "left       n2")
}

func TestAnAgentNamesTheFlagsThatAreWrong(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ env, args, want string }{
		{"", "--voters=2 --expect=-1", "or 0 to join only; --voters: 2: use an odd number"},
		{"", "--label=ssd --finalize-after=10 --log-level=loud", "or manual; --label \"ssd\": use key=value; --log-level"},
		{"", "--addr=127.0.0.1:1", "use --listen for its own address"},
		{"", "--session-ttl=1s", "--session-ttl: 1s: "},
		{"CLATTER_SESSION_TTL=10", "", `CLATTER_SESSION_TTL="10": use a number with a unit`},
		{"", "--http=8080", "--http"},
		{"CLATTER_DIR=", "", "CLATTER_DIR is empty"},
		{"CLATTER_JOIN=", "--expect=3", "--join: all elements are empty"},
		{"CLATTER_EXPECT=three", "", `CLATTER_EXPECT="three": use a whole number`},
	} {
		s := shell{strings.Fields(test.env)}
		require.Contains(t, s.fails(t, exitUsage, strings.Fields("agent --listen=127.0.0.1:0 "+test.args)...), test.want)
	}
}
