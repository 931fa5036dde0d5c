package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
)

const (
	// takenWithin is how long a client has for one write. One that does not read would otherwise
	// keep a goroutine forever, also after Close.
	takenWithin = 30 * time.Second
	// keepAliveEvery is shorter than the idle timeouts of common proxies.
	keepAliveEvery = 15 * time.Second
)

// serveEvents ends with the request, or when the node closes. A browser then reconnects and
// receives the current members first.
func (n *Node) serveEvents(w http.ResponseWriter, r *http.Request) {
	if _, err := n.Status(r.Context()); err != nil {
		answerProbe(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would hold events back
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusOK)
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	events := make(chan membership.Event)
	wg.Go(func() { n.forwardEvents(ctx, events) })

	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	for {
		message := []byte(": keep-alive\n\n")
		select {
		case <-keepAlive.C:
		case e, ok := <-events:
			if !ok {
				return
			}
			data, err := json.Marshal(e.Member)
			if err != nil {
				return
			}
			message = fmt.Appendf(nil, "event: %v\ndata: %s\n\n", e.Kind, display.JSON(data))
		}
		if writeEvent(w, message) != nil {
			return
		}
	}
}

// forwardEvents sends the node's events to out, and closes out when they or ctx end.
func (n *Node) forwardEvents(ctx context.Context, out chan<- membership.Event) {
	defer close(out)
	for e, err := range n.Events(ctx) {
		if err != nil {
			return
		}
		select {
		case out <- e:
		case <-ctx.Done():
			return
		}
	}
}

// writeEvent writes and flushes one message of the stream.
func writeEvent(w http.ResponseWriter, message []byte) error {
	out := http.NewResponseController(w)
	_ = out.SetWriteDeadline(time.Now().Add(takenWithin))
	if _, err := w.Write(message); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	_ = out.SetWriteDeadline(time.Time{}) // the server's WriteTimeout is meant for responses that end
	return nil
}
