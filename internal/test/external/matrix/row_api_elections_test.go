package matrix

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
)

func init() {
	row(feature{name: "api_elections", whenFull: goesOn, packages: []string{"node/api"}, workload: useAPIElections, promises: electionPromises, detail: true})
}

func useAPIElections(name string) program {
	var job resource
	return func(p *process) (step, error) {
		a, err := newAPICaller(p)
		if err != nil {
			return nil, err
		}
		p.loop(func(ctx context.Context) error {
			return a.inSession(ctx, func(session string) error { return leadThroughAPI(ctx, a, session, name, &job) })
		})
		var seen atomic.Uint64
		p.loop(func(ctx context.Context) error {
			return a.watch(ctx, "WatchLeader", fmt.Sprintf(`{"name":%q}`, name), func(l apiAnswer) {
				if !l.Vacant {
					last := seen.Swap(uint64(l.Epoch))
					p.check("observed", uint64(l.Epoch) >= last, "epoch %d follows %d", l.Epoch, last)
				}
			})
		})
		return func(ctx context.Context, _ *call) error {
			l, err := a.post(ctx, "GetLeader", `{"name":%q}`, name)
			agreed := !l.Vacant && string(l.Value) == l.Node && uint64(l.Epoch) == seen.Load()
			return cmp.Or(err, want(agreed, "leader %+v, observed epoch %d", l, seen.Load()))
		}, nil
	}
}

// leadThroughAPI leads until the lease is lost or the node says that it is closing.
func leadThroughAPI(ctx context.Context, a apiCaller, session, name string, job *resource) error {
	held, err := a.post(ctx, "Campaign", `{"session":%q,"name":%q,"value":%q}`, session, name, base64.StdEncoding.EncodeToString([]byte(a.Name())))
	if err != nil {
		return err
	}
	renew := func() (apiAnswer, error) {
		s, err := a.post(ctx, "RenewSession", `{"session":%q}`, session)
		if s.Closing {
			err = consensus.ErrClosed
		}
		return s, err
	}
	return whileValid(renew, func(valid context.Context) error { return job.use(valid, a.process, held.Token, time.Hour) })
}
