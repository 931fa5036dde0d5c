package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/operator"
	"github.com/clatter-go/clatter/transport"
)

// maxAsked is how many nodes are asked at a time.
const maxAsked = 32

// nodeView is what one node says about itself.
type nodeView struct {
	Raft node.Status `json:"raft"`
	operator.Details
	operator.Network

	name     string
	received time.Time
	err      error // why there is no answer
}

// unsupported reports that the node answers, but runs a build without the status call.
func (v *nodeView) unsupported() bool {
	remote, ok := errors.AsType[*transport.RemoteError](v.err)
	return ok && remote.Code == transport.NotFound
}

// denied returns the node's refusal if this command lacks the permission to ask it, or nil.
func (v *nodeView) denied() *consensus.DeniedError { return access.Remote(v.err) }

// askAll asks nodes for their views, and returns the channel on which exactly one for each arrives.
func (d *Doctor) askAll(ctx context.Context, names []string, request string) <-chan *nodeView {
	views, turns := make(chan *nodeView, len(names)), make(chan struct{}, maxAsked)
	for _, name := range names {
		go func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			ctx, cancel := d.Limit(ctx, briefWait)
			defer cancel()
			v := &nodeView{name: name}
			answer, err := d.wire.Call(ctx, name, operator.MethodStatus, []byte(request))
			if v.received, v.err = time.Now(), err; err == nil {
				v.err = json.Unmarshal(answer, v)
			}
			views <- v
		}()
	}
	return views
}
