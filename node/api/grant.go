package api

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
)

const (
	maxGrants   = 1024 // of one session, including those that it waits for
	maxRetained = 256  // ended grants that a session remembers for repeated requests
)

// grant is what a session can have: a *hold, a *reservation or a registration.
type grant interface {
	// release gives it back. It may be repeated, and continues in the background when ctx ends. fault
	// is not nil if the caller has failed.
	release(ctx context.Context, fault error) error
}

// grantEntry is a request for a grant, and what became of it. callerSession.mu guards it.
type grantEntry struct {
	id        string // SESSION/NUMBER
	requestID string
	digest    digest
	decided   chan struct{} // closed when the request has succeeded or failed

	grant    grant  // nil before that, and after it has ended
	finished digest // of the FinishTask that has ended it
	lost     error  // why a reservation has ended without one
}

// grants is the table of one session.
type grants struct {
	issued    uint64
	live      map[string]*grantEntry
	byRequest map[string]*grantEntry
	retained  []*grantEntry // oldest first
}

// during returns a context that also ends with the session, whether its caller or the cluster ends that.
func (s *callerSession) during(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(s.ended()) }
	stopOwn, stopCluster := context.AfterFunc(s.ctx, end), context.AfterFunc(s.cluster.Context(), end)
	return ctx, func() {
		stopOwn()
		stopCluster()
		cancel(nil)
	}
}

// acquire obtains a grant, or returns that of an earlier request with the same ID. After an error the
// caller has nothing: obtain must undo a request whose outcome it does not know.
func acquire[G grant](ctx context.Context, s *callerSession, req request, obtain func() (G, error)) (id string, g G, err error) {
	e, existing, err := s.begin(ctx, req)
	if err != nil {
		return "", g, err
	}
	if existing != nil {
		return e.id, existing.(G), nil // the digest covers the request's type
	}
	g, err = obtain()
	obtained := err == nil
	if errors.Is(err, consensus.ErrUnknown) {
		err = refuse(cmp.Or(context.Cause(ctx), consensus.ErrNoQuorum), "nothing was granted")
	} else if obtained && errors.Is(context.Cause(ctx), context.Canceled) { // nobody would get the answer
		err = context.Canceled
	}
	err = cmp.Or(s.ended(), err)

	s.mu.Lock()
	if err = cmp.Or(context.Cause(s.ctx), err); err == nil {
		e.grant = g
	} else {
		delete(s.grants.live, e.id)
		delete(s.grants.byRequest, e.requestID)
	}
	close(e.decided)
	s.mu.Unlock()
	if obtained && err != nil {
		_ = g.release(ctx, nil) // it continues in the background
	}
	return e.id, g, err
}

// begin returns a new entry, or the entry and grant of an earlier copy of req, for which it waits.
func (s *callerSession) begin(ctx context.Context, req request) (*grantEntry, grant, error) {
	sum, err := requestDigest(req)
	if err != nil {
		return nil, nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	t, requestID := &s.grants, req.GetRequestId()
	for e := t.byRequest[requestID]; e != nil; e = t.byRequest[requestID] {
		switch {
		case e.digest != sum:
			return nil, nil, consensus.ErrKeyTaken
		case e.grant != nil:
			return e, e.grant, nil
		case t.live[e.id] == nil:
			return nil, nil, refuse(lock.ErrLost, "what this request_id obtained has ended: use a new one")
		case ctx.Err() != nil:
			return nil, nil, refuse(consensus.ErrUnknown, "an earlier request with this request_id is still waiting")
		}

		// The earlier copy needs the lock to record its outcome. The loop then looks the entry up again.
		s.mu.Unlock()
		select {
		case <-e.decided:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}

	if len(t.live) >= maxGrants {
		return nil, nil, refuse(errCallerLimit, "the session has %d holds, tasks and registrations", maxGrants)
	}

	t.issued++
	if t.live == nil {
		t.live, t.byRequest = map[string]*grantEntry{}, map[string]*grantEntry{}
	}
	e := &grantEntry{id: s.id + "/" + strconv.FormatUint(t.issued, 10), requestID: requestID, digest: sum, decided: make(chan struct{})}
	t.live[e.id] = e
	if requestID != "" {
		t.byRequest[requestID] = e
	}
	return e, nil, nil
}

// retire records that a grant has ended.
func (s *callerSession) retire(id string, finished digest, lost error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.grants
	e := t.live[id]
	if e == nil {
		return
	}
	delete(t.live, id)
	_, isTask := e.grant.(*reservation)
	e.grant, e.finished, e.lost = nil, finished, lost
	if isTask || e.requestID != "" {
		t.retained = append(t.retained, e)
	}
	if len(t.retained) > maxRetained {
		delete(t.byRequest, t.retained[0].requestID)
		t.retained = t.retained[1:]
	}
}

// retired returns the entry of an ended grant, which no longer changes, or nil if it is forgotten.
func (s *callerSession) retired(id string) *grantEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.grants.retained {
		if e.id == id {
			return e
		}
	}
	return nil
}

// live returns what the session has, by ID.
func (s *callerSession) live() map[string]grant {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]grant{}
	for id, e := range s.grants.live {
		if e.grant != nil {
			all[id] = e.grant
		}
	}
	return all
}

var errGrantEnded = refuse(lock.ErrLost, "it has ended or was given back")

// findGrant returns a grant of the caller, and renews its session. With errGrantEnded it still
// returns the session.
func findGrant[G grant](h *Handler, c *caller, id string) (s *callerSession, g G, err error) {
	if s, err = h.session(c, parentID(id)); err != nil {
		return nil, g, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.grants.live[id]
	if e == nil || e.grant == nil {
		return s, g, errGrantEnded
	}
	g, ok := e.grant.(G)
	if !ok {
		err = invalid("the ID is of the wrong kind: holds, reservations and registrations each have their own calls")
	}
	return s, g, err
}

// giveBack releases a grant. It succeeds if that was done before.
func giveBack[G grant](ctx context.Context, h *Handler, c *caller, id string) (*pb.Empty, error) {
	s, g, err := findGrant[G](h, c, id)
	if errors.Is(err, errGrantEnded) {
		return &pb.Empty{}, nil
	} else if err != nil {
		return nil, err
	}
	if err = g.release(ctx, nil); err == nil {
		s.retire(id, digest{}, nil)
		return &pb.Empty{}, nil
	}
	h.keeper.Go(func(context.Context) { // until then, a repeat must not report success
		_ = g.release(s.ctx, nil) // it fails only when the session or the node ends
		s.retire(id, digest{}, nil)
	})
	return nil, continuing(ctx, err)
}
