package operator

// Network is what a node knows about faults of its network. Its fields are in the answer to
// [MethodStatus], except from older builds.
type Network struct {
	Refused        []string `json:"refused,omitempty"`         // addresses of nodes with another secret, certificate or cluster name
	SocketShortage string   `json:"socket_shortage,omitempty"` // the error for which packets were dropped in the last minute
	AddressLost    string   `json:"address_lost,omitempty"`    // as in node.Report
	TCP            string   `json:"tcp,omitempty"`             // the node.TCPMode
}
