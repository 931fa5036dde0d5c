package shard_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The owner is neither a seed nor a voter, so the client has no other reason to connect to it.
func TestMiddlewareActsOnceForARequestThatAClientForwards(t *testing.T) {
	testsize.Medium(t)
	const voter, owner, client = 0, 1, 2
	inFleet(t, 3, oneShard, func(f *fleet) {
		e := &entrances{fleet: f, web: newWeb(f.T)}
		f.cfg.Addr, f.cfg.Transport = webAddr(owner), e.web
		f.start(owner)
		f.groups[client] = f.open(client, f.cfg)
		defer f.groups[client].Close()
		for _, i := range []int{owner, client} {
			e.web.listen(i, e.idempotent(i, f.groups[i].Handler(pathKey, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusCreated)
			}))))
		}
		pass(2 * time.Minute) // unused connections end
		e.expect(http.StatusCreated, client, http.Header{once.KeyHeader: {"k"}})
	}, nodetest.Configure(func(i int, c *node.Config) {
		c.Join, c.Expect, c.NonVoter, c.ClientOnly = c.Join[:1], 1, i != voter, i == client
		if i != voter {
			c.Expect = 0
		}
	}))
}
