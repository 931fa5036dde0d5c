package ui

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

// A host may audit each call of Authorize, or count its refusals against the user.
func TestAnActionAsksToReadValuesOnlyIfItSearchesThem(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var asked []Permission
		c := newClient(t, nodetest.Single(t), Config{Authorize: func(_ *http.Request, p Permission) error {
			asked = append(asked, p)
			return nil
		}})

		for body, want := range map[string][]Permission{
			`{"name":"q","tasks":{"state":"dead"}}`:                   {Operate},
			`{"name":"q","tasks":{"state":"dead","error":"refused"}}`: {Operate, ReadValues},
		} {
			asked = nil
			send(c, http.MethodPost, marker+"action/tasks.delete", body, "Content-Type", "application/json")
			require.Equal(t, want, asked, body)
		}
	})
}
