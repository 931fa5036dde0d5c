package modeltest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
	"github.com/clatter-go/clatter/workqueue"
)

// apiClient calls a node's API as JSON, without a socket.
type apiClient struct{ handler *api.Handler }

func newAPIClient(t *testing.T, n *node.Node) apiClient {
	h, err := api.New(n, api.Config{Authenticate: func(*http.Request) (string, error) { return "worker", nil }})
	require.NoError(t, err)
	return apiClient{h}
}

func (c apiClient) call(method string, request, response proto.Message) error {
	body, err := protojson.Marshal(request)
	if err != nil {
		return err
	}
	r := httptest.NewRequest(http.MethodPost, "https://localhost"+api.Path+method, bytes.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	if c.handler.ServeHTTP(w, r); w.Code != http.StatusOK {
		return fmt.Errorf("%s: %s", method, w.Body)
	}
	return protojson.Unmarshal(w.Body.Bytes(), response)
}

// serveAPI works under one session after another until ctx ends.
func (m *model) serveAPI(ctx context.Context, w *worker, c apiClient) {
	for ; ctx.Err() == nil; sleep(ctx, 200*time.Millisecond) {
		var opened pb.Session
		if c.call("OpenSession", &pb.OpenSessionRequest{TtlMs: uint32(lease.Milliseconds())}, &opened) != nil {
			continue
		}
		session, end := context.WithCancel(ctx)
		var loops sync.WaitGroup
		for range w.queue.workers.N {
			loops.Go(func() {
				for session.Err() == nil && m.workViaAPI(w, c, opened.Session) == nil {
				}
				end()
			})
		}
		for sleep(session, lease/5) && c.call("RenewSession", &pb.SessionRequest{Session: opened.Session}, &pb.Session{}) == nil {
		}
		end()
		loops.Wait()
		_ = c.call("CloseSession", &pb.SessionRequest{Session: opened.Session}, &pb.Empty{}) // or it expires
	}
}

func (m *model) workViaAPI(w *worker, c apiClient, session string) error {
	const wait = time.Second
	var reserved pb.ReserveTaskResponse
	request := &pb.ReserveTaskRequest{Session: session, Queue: w.queue.name, LeaseMs: uint32(timeout.Milliseconds()), WaitMs: new(uint32(wait.Milliseconds()))}
	sent := time.Now()
	if err := c.call("ReserveTask", request, &reserved); err != nil || reserved.Task == nil {
		return err
	}
	got := reserved.Task
	payload, err := strconv.Atoi(got.PayloadJson)
	if err != nil {
		m.t.Errorf("payload of %s: %v", got.Id, err)
		return err
	}
	ctx, cancel := context.WithDeadlineCause(context.Background(), sent.Add(time.Duration(got.ValidForMs)*time.Millisecond), workqueue.ErrTimeout)
	defer cancel()
	t := &workqueue.Task[int]{ID: workqueue.TaskID(got.Id), Payload: payload, Attempt: int(got.Attempt), Claim: lock.Token(got.Token)}
	finish := &pb.FinishTaskRequest{Reservation: got.Reservation}
	outcome := m.attempt(ctx, w, t)
	switch {
	case outcome == nil:
		finish.End = &pb.FinishTaskRequest_ResultJson{ResultJson: got.PayloadJson}
	case errors.Is(outcome, workqueue.ErrSnoozed):
		finish.End = &pb.FinishTaskRequest_SnoozeMs{SnoozeMs: uint32(snooze.Milliseconds())}
	case errors.Is(outcome, errFatal):
		finish.End = &pb.FinishTaskRequest_Dead{Dead: outcome.Error()}
	default:
		finish.End = &pb.FinishTaskRequest_Error{Error: outcome.Error()}
	}
	m.settled(t, outcome == nil, c.call("FinishTask", finish, &pb.Empty{}))
	return nil
}
