package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/internal/test/kit/ingresstest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheHandlerDropsAClientThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ingresstest.Serve(t, nodetest.Single(t).Handler()).Send("GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n")
		time.Sleep(ingress.PieceTime + time.Second)
		require.True(t, ingresstest.IsClosed(c))
	})
}
