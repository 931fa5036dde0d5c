package peermsg

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/seam/queuehost"
)

// Call calls a method of another node, and waits so long at most.
func Call(ctx context.Context, peers queuehost.Peers, wait time.Duration, to, method string, req, answer Message) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	raw, err := peers.Call(ctx, to, method, Encode(req))
	if err != nil {
		return err
	}
	return Decode(raw, answer)
}
