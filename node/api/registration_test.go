package api_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

const registerDB = `{"session":%q,"name":"db","addr":"127.0.0.1:1"}`

func TestRegistrationNeedsItsPermissionToEndADrain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var revoked atomic.Bool
		c := mount(t, nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if a.Node == "alice" && revoked.Load() {
					return errors.New("revoked")
				}
				return nil
			})
		})).Node(0), byHeader)
		id := c.ok("RegisterService", registerDB, c.session()).get("registration")
		c.ok("DrainService", `{"registration":%q,"undo":true}`, id)
		revoked.Store(true)
		c.ok("DrainService", `{"registration":%q}`, id)
		c.fails("denied", "DrainService", `{"registration":%q,"undo":true}`, id)
		c.ok("DeregisterService", `{"registration":%q}`, id)
	})
}

func TestRegistrationsOfCallerAndHostDoNotOverwriteEachOther(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		catalog, db, s := service.Open(n, service.Config{}), service.Instance{Name: "db", Addr: "127.0.0.1:1"}, c.session()
		own, err := catalog.Register(t.Context(), db)
		require.NoError(t, err)
		c.fails("conflict", "RegisterService", registerDB, s)
		require.NoError(t, own.Close(t.Context()))
		c.ok("RegisterService", registerDB, s)
		_, err = catalog.Register(t.Context(), db)
		require.ErrorIs(t, err, service.ErrRegistered)
		c.ok("CloseSession", `{"session":%q}`, s)
		_, err = catalog.Register(t.Context(), db)
		require.NoError(t, err)
		require.NoError(t, catalog.Close())
		c.ok("RegisterService", registerDB, c.session())
	})
}

func TestRegistrationsEndAtOnceWhileLeaveWaitsForAHold(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c, reader := mount(t, cluster.Node(0), api.Config{}), mount(t, cluster.Node(1), api.Config{})
		s := c.session()
		c.ok("Lock", `{"session":%q,"name":"l"}`, s)
		id := c.ok("RegisterService", registerDB, s).get("registration")
		require.NotEmpty(t, reader.ok("LookupService", `{"name":"db"}`).get("instances.0"))
		left := make(chan error, 1)
		go func() { left <- cluster.Node(0).Leave(t.Context()) }()
		time.Sleep(2 * time.Second)
		require.Empty(t, left)
		require.Empty(t, reader.ok("LookupService", `{"name":"db"}`).get("instances.0"))
		c.fails("closing", "RegisterService", registerDB, s)
		c.ok("DeregisterService", `{"registration":%q}`, id)
		c.ok("CloseSession", `{"session":%q}`, s)
		require.NoError(t, <-left)
	})
}
