package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/ui"
)

func TestTheDashboardNeedsItsLinkAndALoopbackName(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	p := shared(t).start(t, "ui", "--listen=0", "-o=json")
	p.await(t, "}\n")
	var served struct{ URL string }
	require.NoError(t, json.Unmarshal([]byte(p.Stdout.String()), &served))
	require.Contains(t, served.URL, "http://127.0.0.1:")

	base, query, _ := strings.Cut(served.URL, "?")
	status, page := fetch(t, base, "")
	require.Equal(t, http.StatusForbidden, status)
	require.Contains(t, page, "open the link")

	status, page = fetch(t, base+"_clatter/index.html?"+query, "")
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, page, "<title>clatter</title>")
	eventually(t, "the overview has the agent", func() bool {
		_, overview := fetch(t, base+"_clatter/api/overview?"+query, "")
		return json.Valid([]byte(overview)) && strings.Contains(overview, `"n1"`)
	})
	status, _ = fetch(t, served.URL, "rebound.example")
	require.Equal(t, http.StatusForbidden, status)
	require.Equal(t, exitOK, p.stop(t).code)
}

func TestTheDashboardListensOnlyOnLoopback(t *testing.T) {
	t.Parallel()
	for listen, want := range map[string]string{"80": "127.0.0.1:80", ":80": "127.0.0.1:80", "LOCALHOST:80": "127.0.0.1:80", "[::1]:80": "[::1]:80"} {
		addr, err := loopbackAddr(listen)
		require.NoError(t, err)
		require.Equal(t, want, addr.String())
	}
	for _, listen := range []string{"0.0.0.0:80", "[::]:80", "192.0.2.1:80", "localhost.example:80", "", "70000"} {
		_, err := loopbackAddr(listen)
		require.Error(t, err, listen)
	}
}

func TestTheDashboardGrantsOnlyWhatItsFlagsSay(t *testing.T) {
	t.Parallel()
	for _, values := range []bool{false, true} {
		for _, actions := range []bool{false, true} {
			authorize := dashboardAccess(values, actions)
			for p, want := range map[ui.Permission]bool{ui.View: true, ui.ReadValues: values, ui.Operate: actions} {
				require.Equal(t, want, authorize(httptest.NewRequest(http.MethodGet, ui.Link("/"), nil), p) == nil, p)
				require.Error(t, authorize(httptest.NewRequest(http.MethodGet, "/", nil), p), p)
			}
		}
	}
}
