package voter

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

// lineOf returns the line in which a command waits at the leader. A release stays behind the queued
// writes unless it came by an express lane: only its sender knows what it depends on (protocol 38).
func (l *loop) lineOf(p *protocol.Proposal) replica.Line {
	if len(l.queued[replica.Writes]) > 0 && !p.Express && flow.Releases(p.Op) {
		return replica.Writes
	}
	return flow.LineOf(p.Op, len(p.Cmd))
}

// register returns the ticket by which an express stream names c, until forget is called. It is
// random, so that no other node can divert c's events.
func (c *caller) register() (ticket uint64, forget func()) {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	ticket = binary.BigEndian.Uint64(b[:]) | 1
	c.office.callers.Store(ticket, c)
	return ticket, func() {
		c.office.callers.Delete(ticket)
		if c.first != nil {
			c.first.lane.CompareAndSwap(c, nil)
		}
	}
}

// becomeExpress handles FrameExpress. The first stream may have ended meanwhile.
func (c *caller) becomeExpress(p *protocol.Parser) error {
	ticket := p.Uvarint()
	if p.Bad || c.express {
		return protocol.ErrMalformed
	}
	c.express = true
	found, _ := c.office.callers.Load(ticket)
	if first, ok := found.(*caller); ok && first != c {
		c.first = first
		first.lane.Store(c)
	}
	return nil
}

// aboutLeases reports whether an event takes the express lane. The others are about tasks, and keep
// their order with the assignments, which carry payloads.
func aboutLeases(kind command.EventKind) bool {
	switch kind {
	case command.EventGranted, command.EventTurnedAway, command.EventRevoked, command.EventRecalled, command.EventEnding, command.EventClosed:
		return true
	default:
		return false
	}
}
