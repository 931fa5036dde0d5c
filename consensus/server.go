package consensus

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"github.com/clatter-go/clatter/transport"
)

// voterHost is what a replica and its server need from their node.
type voterHost interface {
	// Replica returns the node's running replica, or nil.
	Replica() *voter
	// Hash returns the genesis hash, which is zero until the node has a cluster.
	Hash() [hashBytes]byte
	// Members returns this node and the living peers that belong to its cluster or may be about to.
	Members() []Peer
	// Leaving reports whether the node has begun to leave.
	Leaving() bool
	// Departed reports whether the node has finished leaving.
	Departed() bool
	// Changed returns a channel that is closed by the next Wake, and when a replica starts or ends.
	Changed() <-chan struct{}
	// Wake says that the replica's role or its view of the group has changed.
	Wake()
	// Fail says that the replica has ended for good.
	Fail(err error)
	// WaitsForSpace says that a write has found the disk full.
	WaitsForSpace(what string, err error)
	// LearnVersion passes on a committed cluster version. It is called under the machine's lock.
	LearnVersion(v int)
}

// env is the node, as a server and its replicas share it.
type env struct {
	cfg           *Config
	votersSetting int // Config.Voters as given: 0 if it is not set
	hint          *compass
	versions      *versions
	host          voterHost
}

// server answers peers for the replica of a node. It lives as long as the node, whereas a replica
// starts when the node becomes a Raft member and ends when it is removed.
type server struct {
	*env
	relays   atomic.Int64 // command streams that are passed on to the leader
	arrivals arrivals
}

// newServer returns the server of a node. votersSetting is Config.Voters before its default is applied.
func newServer(cfg *Config, votersSetting int, hint *compass, vs *versions, host voterHost) *server {
	return &server{env: &env{cfg: cfg, votersSetting: votersSetting, hint: hint, versions: vs, host: host}}
}

// handle registers the server's handlers on t.
func (srv *server) handle(t *transport.Transport) {
	t.Answer(methodSeated, srv.answerSeated)
	t.Answer(methodLeave, srv.answerLeave)
	t.Answer(methodDepart, srv.answerDepart)
	t.Answer(methodOrder, srv.answerOrder)
	t.Answer(methodLevel, srv.answerLevel)
	t.Answer(methodFinalize, srv.answerFinalize)
	t.Answer(methodSettled, srv.answerSettled)
	t.Answer(methodLeader, srv.answerLeader)
	t.Answer(methodShortfall, srv.answerShortfall)
	t.Answer(methodGlance, srv.answerGlance)
	t.Handle(transport.ClassRaftCtl, srv.serveRaft)
	t.Handle(transport.ClassRaftLog, srv.serveRaft)
	t.Handle(transport.ClassCommand, srv.serveCommands)
	t.Handle(transport.ClassWatch, srv.serveWatch)
	t.Handle(transport.ClassBulk, srv.serveBulk)
}

// answerLeader tells which leader this node has heard of. The terms of another cluster say nothing
// to who asks, and would hide its leader.
func (srv *server) answerLeader(_ context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	if h := srv.host.Hash(); !bytes.Equal(req, h[:]) || h == [hashBytes]byte{} {
		return nil, &transport.RemoteError{Code: transport.Invalid, Message: "it is about another cluster, or not formed here"}
	}
	term, leader, _ := srv.hint.read()
	return appendMoved(nil, term, leader), nil
}

// leading returns the replica and its term if this node is the leader and req is of its cluster,
// and the version in req.
func (srv *server) leading(req []byte) (*voter, *office, int, error) {
	to, err := readSeatRequest(srv.host.Hash(), req)
	if err != nil {
		return nil, nil, 0, err
	}
	if v := srv.host.Replica(); v != nil {
		if o := v.office(); o != nil {
			return v, o, int(to), nil
		}
	}
	return nil, nil, 0, &transport.RemoteError{Code: transport.Unavailable, Message: srv.cfg.Name + " is not the leader"}
}

func remoteCode(err error) transport.Code {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		return remote.Code
	}
	return 0
}
