package permit

import "encoding/binary"

// Peer says what the two ends of a call or a stream must be allowed. An Access without an Action
// needs no permission.
type Peer struct {
	Caller Access

	// Callee is checked by the caller before it sends anything, because it will believe the answer.
	// Gossip, from which it knows whom to ask, is not authenticated.
	Callee Access
}

// peers lists every method and stream class of the transport.
var peers = [...]struct {
	name           string
	kind           Kind // Queue: the request begins with the queue's name
	caller, callee Action
}{
	// Membership is open to every node.
	{"gossip", Cluster, "", ""},
	{"members/listing", Cluster, "", ""},
	{"founding/genesis", Cluster, "", ""}, // bootstrap checks whom it learns a genesis from
	{"rpc", Cluster, "", ""},              // each call is checked by its method

	// Every client needs to find the leader and the voters.
	{"consensus/leader", Cluster, "", Vote},
	{"consensus/next-leader", Cluster, "", Vote},
	{"consensus/health", Cluster, "", Vote},
	{"seats/seated", Cluster, "", Vote},
	{"version/settled", Cluster, "", Vote},
	{"version/level", Cluster, "", Vote},

	// These concern only the caller. Their handlers ignore its wish to vote if it may not.
	{"seats/shortfall", Cluster, "", Vote},
	{"seats/depart", Cluster, "", Vote},
	{"seats/leave", Cluster, "", Vote},

	// The handlers of these check each command, query, watch, backup and snapshot.
	{"command", Cluster, "", Vote},
	{"watch", Cluster, "", Vote},
	{"bulk", Cluster, "", Vote},
	{"consensus/glance", Cluster, "", Vote},

	// A gateway checks each request that it forwards. Callers find it in the service catalogue, where
	// a restricted node might register.
	{"site", Cluster, "", Admin},
	{"site/report", Cluster, "", Admin},
	{"site/ping", Cluster, "", ""}, // only between gateways

	{"raft-ctl", Cluster, Vote, Vote},
	{"raft-log", Cluster, Vote, Vote},
	{"founding/prepare", Cluster, Vote, Vote},
	{"founding/accept", Cluster, Vote, Vote},
	{"founding/decided", Cluster, Vote, Vote},
	{"seats/invite", Cluster, Vote, Vote},

	{"seats/order", Cluster, Admin, Vote},
	{"version/finalize", Cluster, Admin, Vote},
	{"node/status", Cluster, Monitor, ""},

	// The origin of a volatile task has submitted it, and a lender has claimed it.
	{"workqueue/steal", Queue, Work, Write},
	{"workqueue/done", Queue, Work, Write},
	{"workqueue/wait", Queue, Read, Write},
	{"workqueue/recall", Queue, Write, Work},
	{"workqueue/feed", Queue, Read, Work}, // only a hint, which thieves pass on too
	{"workqueue/row", Queue, Read, Read},
	{"workqueue/borrow", Queue, Work, Work},
	{"workqueue/renew", Queue, Work, Work},
	{"workqueue/repay", Queue, Work, Work},
	{"workqueue/spare", Queue, Work, Work},
}

// Call describes a call of a peer's method with its request, or a stream by the name of its class.
func Call(name string, req []byte) (Peer, error) {
	for i := range peers {
		row := &peers[i]
		if row.name != name {
			continue
		}
		var queue string
		if row.kind == Queue {
			size, n := binary.Uvarint(req)
			if n <= 0 || size > uint64(len(req)-n) {
				break
			}
			queue = string(req[n : n+int(size)])
		}
		return Peer{Access{row.caller, row.kind, queue, false}, Access{row.callee, row.kind, queue, false}}, nil
	}
	return Peer{}, ErrUnknown
}
