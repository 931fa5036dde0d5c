package matrix

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

// An apiCaller is a program in another language that follows docs/reference/api.md.
type apiCaller struct {
	*process
	handler *api.Handler
}

func newAPICaller(p *process) (apiCaller, error) {
	h, err := api.New(p.Node, api.Config{Authenticate: func(*http.Request) (string, error) { return "app-caller", nil }})
	return apiCaller{p, h}, err
}

// apiAnswer has the fields of all answers that the rows read.
type apiAnswer struct {
	Session, Hold, ID, State, Node string
	Token, Epoch                   lock.Token `json:",string"`
	Value                          []byte
	ValidForMs                     int64
	Closing, Vacant                bool
	Task                           struct {
		Reservation, ID, PayloadJSON string
		Attempt                      int
	}
}

var apiReasons = map[string]error{
	"unknown": consensus.ErrUnknown, "no-quorum": consensus.ErrNoQuorum, "timeout": context.DeadlineExceeded, "full": consensus.ErrOverloaded,
	"session-expired": consensus.ErrSessionExpired, "lost": lock.ErrLost, "closing": consensus.ErrClosed, "compacted": consensus.ErrCompacted,
	"not-found": workqueue.ErrNotFound,
}

func (a apiCaller) send(ctx context.Context, w http.ResponseWriter, method, body string) {
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, api.Path+method, strings.NewReader(body))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("Content-Type", "application/json")
	a.handler.ServeHTTP(w, req)
}

func (a apiCaller) post(ctx context.Context, method, format string, args ...any) (answer apiAnswer, err error) {
	w := httptest.NewRecorder()
	if a.send(ctx, w, method, fmt.Sprintf(format, args...)); w.Code != http.StatusOK {
		err = errors.Join(fmt.Errorf("%s: %s", method, w.Body), apiReasons[w.Header().Get("Clatter-Reason")], ctx.Err())
		return answer, err
	}
	err = json.Unmarshal(w.Body.Bytes(), &answer)
	return answer, err
}

// streamWriter passes a response on while it is written.
type streamWriter struct {
	*httptest.ResponseRecorder
	body io.Writer
}

func (w streamWriter) Write(b []byte) (int, error) { return w.body.Write(b) }

// watch calls f with each message of a stream, and returns why the stream has ended.
func (a apiCaller) watch(ctx context.Context, method, body string, f func(apiAnswer)) error {
	in, out := io.Pipe()
	w := streamWriter{httptest.NewRecorder(), out}
	var sender sync.WaitGroup
	sender.Go(func() {
		a.send(ctx, w, method, body)
		_ = out.Close() // it never fails
	})
	var reason string
	for lines := json.NewDecoder(in); ; {
		var line struct {
			apiAnswer
			Error struct{ Reason string }
		}
		if lines.Decode(&line) != nil {
			break
		}
		if reason = line.Error.Reason; reason == "" && line.Node != "" {
			f(line.apiAnswer)
		}
	}
	_ = in.Close() // it never fails
	sender.Wait()
	reason = cmp.Or(reason, w.Header().Get("Clatter-Reason"))
	return errors.Join(fmt.Errorf("%s has ended: %q", method, reason), apiReasons[reason])
}

// inSession runs f under a new session, which it renews, and closes however f ends.
func (a apiCaller) inSession(ctx context.Context, f func(session string) error) error {
	s, err := a.post(ctx, "OpenSession", `{}`)
	if err != nil {
		return err
	}
	renewing, stop := context.WithCancel(ctx)
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for pause(renewing, period) == nil {
			_, _ = a.post(renewing, "RenewSession", `{"session":%q}`, s.Session) // the next call has the same error
		}
	})
	err = f(s.Session)
	stop()
	renewer.Wait()
	return cmp.Or(err, a.frees(errOf(a.post(ctx, "CloseSession", `{"session":%q}`, s.Session))))
}

// whileValid runs f with a context that ends when the last validForMs of renew has passed, or renew has
// failed. The caller is another process, so that context does not end with the node.
func whileValid(renew func() (apiAnswer, error), f func(valid context.Context) error) error {
	valid, end := context.WithCancelCause(context.Background())
	var renewer sync.WaitGroup
	defer renewer.Wait()
	defer end(nil)
	lapse := time.AfterFunc(time.Hour, func() { end(lock.ErrLost) })
	defer lapse.Stop()
	extend := func() {
		sent := time.Now()
		answer, err := renew()
		left := time.Until(sent.Add(time.Duration(answer.ValidForMs) * time.Millisecond))
		if err != nil || left <= 0 {
			end(cmp.Or(err, lock.ErrLost))
		}
		lapse.Reset(left)
	}
	if extend(); valid.Err() != nil {
		return context.Cause(valid)
	}
	renewer.Go(func() {
		for pause(valid, period) == nil {
			extend()
		}
	})
	return f(valid)
}

// errThrown is the result of a handler that throws, so that its worker closes the session.
var errThrown = errors.New("the worker has thrown")

// work is the API's counterpart of Handle with one worker. handle is not charged if it has to stop.
func (a apiCaller) work(queue string, handle workqueue.Handler[string]) {
	a.loop(func(ctx context.Context) error {
		for {
			err := a.inSession(ctx, func(session string) (err error) {
				for err == nil {
					err = a.workOnce(ctx, session, queue, handle)
				}
				return err
			})
			if !errors.Is(err, errThrown) {
				return err
			}
		}
	})
}

func (a apiCaller) workOnce(ctx context.Context, session, queue string, handle workqueue.Handler[string]) error {
	got, err := a.post(ctx, "ReserveTask", `{"session":%q,"queue":%q}`, session, queue)
	if err != nil {
		return except(err, lock.ErrLost) // the task was cancelled on its way
	}
	t, reservation := &workqueue.Task[string]{ID: workqueue.TaskID(got.Task.ID), Attempt: got.Task.Attempt}, got.Task.Reservation
	if err := json.Unmarshal([]byte(got.Task.PayloadJSON), &t.Payload); err != nil {
		return err
	}
	extend := func() (apiAnswer, error) { return a.post(ctx, "ExtendTask", `{"reservation":%q}`, reservation) }
	end := `"result":` + got.Task.PayloadJSON
	switch err := whileValid(extend, func(valid context.Context) error { return handle(valid, t) }); {
	case errors.Is(err, errThrown):
		return err
	case err != nil:
		end = `"snoozeMs":0`
	}
	_, err = a.post(ctx, "FinishTask", `{"reservation":%q,%s}`, reservation, end)
	return except(a.frees(err), lock.ErrLost) // the task was cancelled
}
