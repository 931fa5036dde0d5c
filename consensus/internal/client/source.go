package client

import (
	"slices"
	"sync"
)

// source is the voter that a node reads from when it cannot use a replica of its own. Watches and
// copies share it, so that only the first of them waits for a voter that is down. Stale reads choose
// separately, because they also leave a healthy voter that is too slow for their callers.
type source struct {
	mu   sync.Mutex
	name string
}

func (c *Client) otherVoters() []string {
	return slices.DeleteFunc(c.host.VoterNames(), func(name string) bool { return name == c.cfg.Name })
}

// currentSource returns the voter to read from, or "" if no other node is known to vote.
func (c *Client) currentSource() string {
	names := c.otherVoters()
	if len(names) == 0 {
		return ""
	}
	c.source.mu.Lock()
	defer c.source.mu.Unlock()
	if !slices.Contains(names, c.source.name) { // nodes begin at different voters, to spread the load
		c.source.name = names[(c.cfg.Boot+uint64(len(c.cfg.Name)))%uint64(len(names))]
	}
	return c.source.name
}

// sourceFailed moves on to the next voter, unless another reader has done so already.
func (c *Client) sourceFailed(name string) {
	names := c.otherVoters()
	c.source.mu.Lock()
	defer c.source.mu.Unlock()
	if c.source.name == name && len(names) > 0 {
		c.source.name = names[(slices.Index(names, name)+1)%len(names)]
	}
}

// relayed reports whether calls reach the leader through another voter. This node's own replica then
// cannot confirm that it is current.
func (c *Client) relayed() bool {
	l := Driver{c}.RemoteLink()
	return l != nil && l.Relayed
}
