package matrix

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

func init() {
	row(feature{
		name:     "api",
		packages: []string{"node/api", "node/api/clatterv1"},
		workload: useAPI,
		promises: promises{
			"exclusive": "Nobody else is granted a lock within the validForMs of its holder.",
			"tokens":    "Fencing tokens only increase.",
			"once":      "A repeat with the same requestId gets the first result.",
			"released":  "A lock is free when its callers have stopped renewing.",
		},
	})
}

// apiAnswer has the fields of all answers that the row reads.
type apiAnswer struct {
	Session, Hold, ID string
	Token             lock.Token `json:",string"`
	ValidForMs        int64
	Task              struct{ Reservation string }
}

var apiReasons = map[string]error{
	"unknown": consensus.ErrUnknown, "no-quorum": consensus.ErrNoQuorum, "timeout": context.DeadlineExceeded, "full": consensus.ErrOverloaded,
	"session-expired": consensus.ErrSessionExpired, "lost": lock.ErrLost, "closing": consensus.ErrClosed,
}

func post(ctx context.Context, h *api.Handler, method, format string, args ...any) (a apiAnswer, err error) {
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, api.Path+method, strings.NewReader(fmt.Sprintf(format, args...)))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, req); w.Code != http.StatusOK {
		return a, errors.Join(fmt.Errorf("%s: %s", method, w.Body), apiReasons[w.Header().Get("Clatter-Reason")], ctx.Err())
	}
	err = json.Unmarshal(w.Body.Bytes(), &a)
	return a, err
}

func useAPI(name string) program {
	var invoice resource
	return func(p *process) (step, error) {
		h, err := api.New(p.Node, api.Config{Authenticate: func(*http.Request) (string, error) { return "app-caller", nil }})
		return func(ctx context.Context, c *call) error {
			c.eventually("released", func(ctx context.Context, n *node.Node) error {
				info, err := n.Mutex(name).Info(ctx)
				return cmp.Or(err, want(info.Holding+info.Waiting == 0, "%+v", info))
			})
			s, err := post(ctx, h, "OpenSession", `{}`)
			if err != nil {
				return err
			}
			renewing, stop := context.WithCancel(ctx)
			defer stop()
			go func() {
				for pause(renewing, 2*time.Second) == nil {
					_, _ = post(renewing, h, "RenewSession", `{"session":%q}`, s.Session) // the next call has the same error
				}
			}()
			if err = lockThroughAPI(ctx, p, h, s.Session, name, &invoice); err == nil {
				err = workThroughAPI(ctx, c, h, s.Session, name)
			}
			return cmp.Or(err, p.frees(errOf(post(ctx, h, "CloseSession", `{"session":%q}`, s.Session))))
		}, err
	}
}

func lockThroughAPI(ctx context.Context, p *process, h *api.Handler, session, name string, r *resource) error {
	sent := time.Now()
	held, err := post(ctx, h, "Lock", `{"session":%q,"name":%q}`, session, name)
	if err != nil {
		return err
	}
	// The caller is another process, so it does not stop with the node.
	valid, cancel := context.WithDeadlineCause(context.Background(), sent.Add(time.Duration(held.ValidForMs)*time.Millisecond), lock.ErrLost)
	defer cancel()
	if err = r.use(valid, p, held.Token, workTime); err == nil {
		_, err = post(ctx, h, "Put", `{"key":%q,"guard":%q}`, name+"/paid", held.Hold)
	}
	return cmp.Or(err, p.frees(errOf(post(ctx, h, "Unlock", `{"hold":%q}`, held.Hold))))
}

func workThroughAPI(ctx context.Context, c *call, h *api.Handler, session, name string) error {
	const submit = `{"queue":%q,"payload":{},"requestId":%q}`
	first, err := post(ctx, h, "SubmitTask", submit, name, c.id)
	if err != nil {
		return err
	}
	again, err := post(ctx, h, "SubmitTask", submit, name, c.id)
	c.check("once", err != nil || again.ID == first.ID || c.undone(), "%s, and at first %s", again.ID, first.ID)
	got, err := post(ctx, h, "ReserveTask", `{"session":%q,"queue":%q,"waitMs":4000}`, session, name)
	if err = cmp.Or(err, want(got.Task.Reservation != "", "no task came")); err != nil {
		return err
	}
	return c.frees(errOf(post(ctx, h, "FinishTask", `{"reservation":%q}`, got.Task.Reservation)))
}
