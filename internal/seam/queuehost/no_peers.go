package queuehost

import (
	"context"
	"errors"
)

// NoPeers returns the peers of an engine on the node self that neither steals nor lends tasks.
func NoPeers(self string) Peers { return noPeers(self) }

type noPeers string

func (p noPeers) Self() string                                                               { return string(p) }
func (noPeers) List() []Peer                                                                 { return nil }
func (noPeers) Changed() <-chan struct{}                                                     { return nil }
func (noPeers) Gossip(func() []byte, func(string, []byte))                                   {}
func (noPeers) Answer(string, func(context.Context, string, uint64, []byte) ([]byte, error)) {}

func (noPeers) Call(context.Context, string, string, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
