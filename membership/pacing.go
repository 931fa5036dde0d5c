package membership

import (
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

// memberlist's types of news about a member.
const (
	wireSuspect = 3
	wireAlive   = 4
	wireDead    = 5
)

// The gossip interval is short, so that a small cluster forms quickly. In a large one there is
// often news, and every node passes all of it on many times. Fewer and fuller packets cost less, and
// newer news of a member replaces the older before that is sent. memberlist cannot change its
// interval, so its gossip goroutine is held up after each packet.
const (
	pacedFrom = 64  // members
	pacedMost = 200 // members at which the rate has fallen to memberlist's default of 15 packets a second
)

// newsPause returns the time between two packets of news in a cluster of so many members.
func newsPause(members int) time.Duration {
	if members <= pacedFrom {
		return 0
	}
	return time.Duration(min(members, pacedMost)) * time.Millisecond / 3
}

// isNews reports whether a packet begins with news about a member. Only memberlist's gossip goroutine
// sends those: a probe or its answer comes first in its packet.
func isNews(packet []byte) bool {
	msg := firstMessage(packet)
	return len(msg) > 0 && (msg[0] == wireSuspect || msg[0] == wireAlive || msg[0] == wireDead)
}

// firstMessage strips the headers of a packet.
func firstMessage(packet []byte) []byte {
	if len(packet) > 5 && packet[0] == wireChecksum {
		packet = packet[5:]
	}
	if len(packet) > 2 && packet[0] == wireCompound {
		packet = packet[min(len(packet), 2+2*int(packet[1])):]
	}
	return packet
}

// pace is called for each packet that has been sent.
func (l *List) pace(packet []byte) {
	if !isNews(packet) {
		return
	}
	if pause := newsPause(l.size()) + l.Backoff(); pause > 0 {
		wait.Sleep(l.ctx, pause)
	}
}

// size returns the number of nodes that are monitored, and this one.
func (l *List) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.detector.nodes) + 1
}

// wakeReaders closes the channel of Changed. Each reader then copies all members, so a large cluster
// collects changes for a millisecond per member first. l.mu is held.
func (l *List) wakeReaders() {
	wake := func() {
		close(l.changed)
		l.changed = make(chan struct{})
	}
	if members := len(l.detector.nodes) + 1; members <= pacedFrom {
		wake()
	} else if l.collecting == nil {
		l.collecting = time.AfterFunc(time.Duration(members)*time.Millisecond, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.collecting = nil
			if !l.closed {
				wake()
			}
		})
	}
}
