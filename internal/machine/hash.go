package machine

import "encoding/binary"

// chain adds an entry and what came of it to the hash. Answers and events are in it
// because the entries alone are equal by the rules of raft: what must be compared is what
// the replicas made of them.
func (m *Machine) chain(a *apply, entry []byte) {
	out := a.Out
	h := mixBytes(mix(m.hash, m.applied), entry)
	for i := range out.Answers {
		r := &out.Answers[i].Result
		h = mixBytes(mix(mix(mix(mix(h, uint64(r.Code)|uint64(r.Bound)<<8), uint64(r.Token)), uint64(r.Rev)), r.N), r.Body)
	}
	for i := range out.Events {
		e := &out.Events[i]
		h = mix(mix(mix(mix(mix(h, uint64(e.Kind)), uint64(e.Session)), e.Seq), uint64(e.Token)), uint64(e.Rev))
		body := e.Body
		if e.Spliced != nil {
			body = e.Whole(a.buffer()).Body
		}
		h = mixBytes(mix(h, e.N), body)
	}
	m.hash = h
}

// mix is one step of the hash: for a given v a bijection of h, so that no
// difference is ever lost.
func mix(h, v uint64) uint64 {
	// The factor must be odd: times an even one, two different h could give the same.
	h = (h ^ v) * 0x9e3779b97f4a7c15
	return h ^ h>>32
}

// mixBytes hashes bytes and how many they are, so that the same bytes cut elsewhere differ.
func mixBytes(h uint64, b []byte) uint64 { return mixMore(mix(h, uint64(len(b))), b) }

// mixMore continues a hash of bytes. All parts but the last must have a multiple of 8 bytes.
func mixMore(h uint64, b []byte) uint64 {
	for ; len(b) >= 8; b = b[8:] {
		h = mix(h, binary.LittleEndian.Uint64(b))
	}
	for _, c := range b {
		h = mix(h, uint64(c))
	}
	return h
}
