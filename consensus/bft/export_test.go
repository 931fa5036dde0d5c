package bft

import "github.com/clatter-go/clatter/consensus/session"

// Keeper gives tests Do and Query, for requests that no primitive makes.
func (c *Client) Keeper() *session.Keeper { return c.keeper }
