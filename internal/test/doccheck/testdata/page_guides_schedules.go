package page

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func TestStatementsSucceed(t *testing.T) {
	runStatements(t, func(t *testing.T, n *node.Node) {
		var err error
		emails, err = workqueue.Open[Email](n, "emails", workqueue.Config{})
		require.NoError(t, err)
	})
}
