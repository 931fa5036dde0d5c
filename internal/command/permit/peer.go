package permit

import "encoding/binary"

// Peer says what the two ends of a call or a stream must be allowed. An Access without an Action
// needs no permission.
type Peer struct {
	Caller Access

	// Callee is checked by the caller before it sends anything, because it will believe the answer.
	// Gossip, from which it knows whom to ask, is not authenticated.
	Callee Access

	Exposes Exposure
}

// Exposure is what a node that cannot check a peer would share with it by a call or a stream.
type Exposure uint8

// The exposures. A gateway looks after its own streams, and a call that only settles an earlier
// exchange of tasks exposes Nothing.
const (
	Nothing Exposure = iota
	Log              // the leader takes commands; any other voter passes them on under the caller's name
	State            // the callee's replica is read
	Tasks            // the callee's tasks go to the caller, which runs them
	Results          // the callee tells about the tasks of a queue
)

// peers lists every method and stream class of the transport.
var peers = [...]struct {
	name           string
	kind           Kind // unless it is Cluster, the request begins with the object's name
	caller, callee Action
	exposes        Exposure
}{
	// Membership is open to every node.
	{"gossip", Cluster, "", "", Nothing},
	{"members/listing", Cluster, "", "", Nothing},
	{"group/meet", Cluster, "", "", Nothing},       // each end ignores a node that may not vote
	{"founding/genesis", Cluster, "", "", Nothing}, // bootstrap checks whom it learns a genesis from
	{"rpc", Cluster, "", "", Nothing},              // each call is checked by its method

	// Every client needs to find the leader and the voters.
	{"consensus/leader", Cluster, "", Vote, Nothing},
	{"consensus/next-leader", Cluster, "", Vote, Nothing},
	{"consensus/health", Cluster, "", Vote, Nothing},
	{"consensus/suspension", Cluster, "", Vote, Nothing},
	{"seats/seated", Cluster, "", Vote, Nothing},
	{"version/settled", Cluster, "", Vote, Nothing},
	{"version/level", Cluster, "", Vote, Nothing},

	// These concern only the caller. Their handlers ignore its wish to vote if it may not.
	{"seats/shortfall", Cluster, "", Vote, Nothing},
	{"seats/depart", Cluster, "", Vote, Nothing},

	// The callee logs an act under the name of the caller.
	{"node/audit", Cluster, "", Vote, Nothing},

	// The handlers of these check each command, query, watch, backup and snapshot.
	{"command", Cluster, "", Vote, Log},
	{"watch", Cluster, "", Vote, State},
	{"bulk", Cluster, "", Vote, State},
	{"consensus/glance", Cluster, "", Vote, State},

	// A gateway checks each request that it forwards. Callers find it in the service catalogue, where
	// a restricted node might register.
	{"site", Cluster, "", Admin, Nothing},
	{"site/report", Cluster, "", Admin, Nothing},
	{"site/loop", Cluster, "", Admin, Nothing},
	{"site/mirrors", Cluster, "", "", Nothing}, // only between gateways
	{"site/ping", Cluster, "", "", Nothing},    // only between gateways

	{"raft-ctl", Cluster, Vote, Vote, Nothing},
	{"raft-log", Cluster, Vote, Vote, Nothing},
	{"founding/prepare", Cluster, Vote, Vote, Nothing},
	{"founding/accept", Cluster, Vote, Vote, Nothing},
	{"founding/decided", Cluster, Vote, Vote, Nothing},
	{"seats/invite", Cluster, Vote, Vote, Nothing},
	{"seats/census", Cluster, Vote, "", Nothing}, // the caller ignores the report of a node that may not vote

	{"seats/order", Cluster, Admin, Vote, Nothing},
	{"seats/confirm-loss", Cluster, Admin, Vote, Nothing},
	{"backups/allow-restore", Cluster, Admin, Vote, Nothing},
	{"version/finalize", Cluster, Admin, Vote, Nothing},
	{"node/status", Cluster, Monitor, "", Nothing},

	// The owner of a shard asks the node that has forwarded an HTTP request, which checks the caller's ticket.
	{"forwarded/limit", Limiter, "", Write, Nothing},
	{"forwarded/once", Cluster, "", "", Nothing}, // the caller still has to lock the key

	// The origin of a volatile task has submitted it, and a lender has claimed it.
	{"workqueue/steal", Queue, Work, Write, Tasks},
	{"workqueue/done", Queue, Work, Write, Nothing},
	{"workqueue/wait", Queue, Read, Write, Results},
	{"workqueue/poll", Queue, Read, Write, Results},
	{"workqueue/recall", Queue, Write, Work, Nothing},
	{"workqueue/feed", Queue, Read, Work, Nothing}, // only a hint, which thieves pass on too
	{"workqueue/row", Queue, Read, Read, Results},
	{"workqueue/borrow", Queue, Work, Work, Tasks},
	{"workqueue/renew", Queue, Work, Work, Nothing},
	{"workqueue/repay", Queue, Work, Work, Nothing},
	{"workqueue/spare", Queue, Work, Work, Nothing},
}

// Call describes a call of a peer's method with its request, or a stream by the name of its class.
func Call(name string, req []byte) (Peer, error) {
	for i := range peers {
		row := &peers[i]
		if row.name != name {
			continue
		}
		var object string
		if row.kind != Cluster {
			size, n := binary.Uvarint(req)
			if n <= 0 || size > uint64(len(req)-n) {
				break
			}
			object = string(req[n : n+int(size)])
		}
		return Peer{Access{row.caller, row.kind, object, false}, Access{row.callee, row.kind, object, false}, row.exposes}, nil
	}
	return Peer{}, ErrUnknown
}
