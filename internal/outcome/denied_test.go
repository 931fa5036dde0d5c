package outcome

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
)

func FuzzARefusalTravelsAsText(f *testing.F) {
	const head = "permission denied: node "
	f.Add("n1", "app/\"x\": y", "", "no role", true)
	f.Add("n1", "\xff\x1b[2J", "fra", ` at site "x": `, false)
	f.Add("", "", "", head+`"`, false)
	f.Fuzz(func(t *testing.T, node, name, site, reason string, prefix bool) {
		for _, e := range []*consensus.DeniedError{
			{Node: node, Action: permit.Write, Kind: permit.OnceKey, Name: name, Prefix: prefix, Site: site, Reason: reason},
			{Node: node, Action: permit.Vote, Kind: permit.Cluster, Reason: reason},
		} {
			r := DeniedResult(e)
			require.Equal(t, command.Invalid, r.Code, "what build level 1 shows as text")
			require.Equal(t, e, DeniedIn(&r))
			require.NotContains(t, e.Error(), "\x1b")
			r.N = 0
			require.Nil(t, DeniedIn(&r))
			for n := range min(len(r.Body), 200) {
				_ = ParseDenied(string(r.Body[:n]))
			}
		}
		_ = ParseDenied(head + reason)
	})
}
