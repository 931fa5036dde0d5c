package access_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/node"
)

func TestAMistypedRoleIsRefusedAtStart(t *testing.T) {
	web, all := []string{"web"}, []string{""}
	for says, role := range map[string]node.Role{
		"selects no node":        {Write: all},
		"allows nothing":         {Nodes: web, Kinds: []node.Kind{node.KindKey}},
		`Nodes has "*-web"`:      {Nodes: []string{"*-web"}, Write: all},
		`Nodes has "a,b"`:        {Nodes: []string{"a,b"}, Write: all},
		`Nodes has ""`:           {Nodes: all, Write: all},
		`Kinds has "services"`:   {Nodes: web, Read: all, Kinds: []node.Kind{"services"}},
		`Read has "*"`:           {Nodes: web, Read: []string{"*"}},
		`Write has "billing/*"`:  {Nodes: web, Write: []string{"billing/*"}},
		`Manage has " billing/"`: {Nodes: web, Manage: []string{" billing/"}},
		`Sites has "*"`:          {Nodes: web, Read: all, Sites: []string{"*"}},
		`Sites has "nyc,sfo"`:    {Nodes: web, Read: all, Sites: []string{"nyc,sfo"}},
	} {
		n, err := node.Start(t.Context(), node.Config{Authorize: node.Policy{{Nodes: []string{"*"}, Vote: true}, role}})
		if err == nil {
			_ = n.Close()
		}
		assert.ErrorContains(t, err, "config: Authorize: Policy[1]")
		assert.ErrorContains(t, err, says)
	}
}

func TestCaseIsIgnoredInTheSitesOfARole(t *testing.T) {
	p := node.Policy{{Nodes: []string{"web"}, Read: []string{""}, Sites: []string{" NYC "}}}
	assert.NoError(t, p.Authorize(node.Access{Node: "web", Action: node.ActionRead, Site: "nyc"}))
	assert.ErrorContains(t, p.Authorize(node.Access{Node: "web", Action: node.ActionRead, Site: "sfo"}), "Role.Sites")
	assert.NotContains(t, p.Authorize(node.Access{Node: "web", Action: node.ActionWrite, Site: "sfo"}).Error(), "Role.Sites")
}
