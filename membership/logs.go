package membership

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Bounds of what memberlist may log: a flapping network makes it say the same a
// thousand times.
const (
	logQueue  = 256
	logRepeat = 10 // lines a minute of one shape
	logShapes = 64 // shapes told apart in a minute
)

// logs turns the lines of memberlist into records of a slog.Logger. memberlist writes
// with its lock held, so the user's handler runs on a goroutine of its own.
type logs struct {
	to    *slog.Logger
	lines chan line
	lost  atomic.Uint64 // lines that met a full queue since the last told

	onlySlow func(gossipName string) bool // see List.onlySlow; set before memberlist starts
}

// line is one record for the user's logger. One without a text is left out.
type line struct {
	level slog.Level
	text  string
	attrs []slog.Attr
	rare  bool // one a minute of its shape is enough

	silentPeer string // whose probes have failed, if the line blames the network for that
}

// The queue is the bound: a logger that blocks, on a full disk for one, costs lines and
// never a probe.
func newLogs(to *slog.Logger) *logs {
	return &logs{to: to, lines: make(chan line, logQueue), onlySlow: func(string) bool { return false }}
}

// Write takes one line, "[LEVEL] memberlist: text". It never waits.
func (l *logs) Write(b []byte) (int, error) {
	l.say(parseLine(string(b)))
	return len(b), nil
}

// say queues a record, and never waits: it is called under memberlist's lock and under
// that of the List.
func (l *logs) say(in line) {
	// Asked before the queue, so that debug lines do not push warnings out of it.
	if in.text == "" || !l.to.Enabled(context.Background(), in.level) {
		return
	}
	select {
	case l.lines <- in:
	default:
		l.lost.Add(1)
	}
}

// run passes lines on until ctx ends, at most logRepeat a minute of each shape.
func (l *logs) run(ctx context.Context) {
	var since time.Time
	var seen map[string]int
	for {
		select {
		case in := <-l.lines:
			if now := time.Now(); seen == nil || now.Sub(since) >= time.Minute {
				since, seen = now, map[string]int{}
			}
			l.pass(ctx, in, seen)
		case <-ctx.Done():
			return
		}
	}
}

// pass writes a record unless there were too many of its shape in this minute, or it blames the
// network for a node that is only slow.
func (l *logs) pass(ctx context.Context, in line, seen map[string]int) {
	if in.silentPeer != "" && l.onlySlow(in.silentPeer) {
		return
	}
	key := shape(in)
	if _, known := seen[key]; !known && len(seen) >= logShapes {
		key = "" // all further shapes share one count
	}
	seen[key]++
	switch n := seen[key]; {
	// Counted, not sampled: the first ten say all that a reader can use.
	case n > logRepeat, n > 1 && in.rare:
		return
	case n == logRepeat:
		in.text += " (further lines like this are held back for a minute)"
	}
	attrs := in.attrs
	if lost := l.lost.Swap(0); lost > 0 {
		attrs = append(attrs, slog.Uint64("lines_lost", lost))
	}
	l.to.LogAttrs(ctx, in.level, display.Text(in.text), attrs...)
}

// shape is what lines that differ in names and numbers have in common.
func shape(in line) string {
	words := strings.Fields(in.text)
	// The first two words name what memberlist was doing; names and numbers come later.
	return in.level.String() + strings.Join(words[:min(2, len(words))], " ")
}

// parseLine reads a line of memberlist: its level, and what is worth a record.
func parseLine(s string) line {
	s = strings.TrimSpace(s)
	l := line{level: slog.LevelInfo, attrs: []slog.Attr{slog.String("from", "memberlist")}}
	if level, rest, ok := strings.Cut(s, "] "); ok && strings.HasPrefix(level, "[") {
		l.level, s = levelOf(level[1:]), rest
	}
	l.text = strings.TrimPrefix(s, "memberlist: ")
	switch {
	case strings.HasPrefix(l.text, "Binding to public address"):
		l.text = "" // it warns that memberlist does not encrypt; the transport does
	case strings.Contains(l.text, errSkipped.Error()):
		l.text, l.rare = "this process is short of CPU, so gossip and failure detection slow down", true
	case strings.HasPrefix(l.text, fallbackOnly):
		// memberlist's "TCP" is a QUIC stream on the same UDP socket.
		peer, _, _ := strings.Cut(strings.TrimPrefix(l.text, fallbackOnly), " ")
		l.text = "probes of " + peer + " fail although a connection to it works: check Advertise on both nodes, and that UDP passes in both directions"
		l.rare, l.silentPeer = true, peer
	case strings.Contains(l.text, streamReset):
		l.level = min(l.level, slog.LevelDebug)
	case slices.ContainsFunc(steps, func(s string) bool { return strings.HasPrefix(l.text, s) }):
		l.level = min(l.level, slog.LevelDebug)
	}
	return l
}

// fallbackOnly begins the line about a node that answers on a stream but not to packets.
const fallbackOnly = "Was able to connect to "

// streamReset is in the lines about a stream that one end has given up, mostly because the other was slow.
const streamReset = "stream was reset"

// steps are lines about the steps by which a node is found dead, which would be said again
// and again until then. That it is comes in a line of its own.
var steps = []string{"Suspect ", "Failed fallback TCP ping", "Got ping for unexpected node"}

// levelOf lowers errors of memberlist to warnings: they speak of a peer or a packet,
// and the protocol goes on.
func levelOf(s string) slog.Level {
	switch s {
	case "DEBUG":
		return slog.LevelDebug
	case "INFO":
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
