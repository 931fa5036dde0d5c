package transport

// anyMember is the recipient that a beacon is sealed for. It is no node's name, so that neither
// opens as the other.
const anyMember = "*"

// SealBeacon closes b for every node that has the cluster's secret, to be sent where others
// listen too. A recorded one opens for ever: b must be nothing that is only true for now.
func (t *Transport) SealBeacon(b []byte) []byte { return t.gossip.sealer.Seal(nil, b, anyMember) }

// OpenBeacon opens what SealBeacon of a node of this cluster has closed. b may be any bytes.
func (t *Transport) OpenBeacon(b []byte) ([]byte, error) {
	return t.gossip.sealer.Open(nil, b, t.gossip.sealer.Bound(anyMember))
}
