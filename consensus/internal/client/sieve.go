package client

import (
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
)

// sieve decides what becomes of answers and events on their way in. Only tests set one:
// a stream loses nothing but its end, and what would happen if single notices were lost,
// late or doubled can be seen only where they arrive.
type sieve func(from link, replies []protocol.Reply, events []command.Event) ([]protocol.Reply, []command.Event)

// receive takes what a link brought. It reports whether some calls wait to be handed
// over again.
func (c *Client) receive(l link, replies []protocol.Reply, events []command.Event) (again bool) {
	if s := c.sieve.Load(); s != nil {
		replies, events = (*s)(l, replies, events)
	}
	if len(events) > 0 {
		c.notices.tell(events...)
	}
	return len(replies) > 0 && c.settle(l, replies)
}
