package bft

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/display"
)

// Charter is the public definition of a cluster. All parties have the same one. The order of
// replicas and members does not matter.
//
// Names have 1 to 64 ASCII letters, digits and the characters "._-@". No key may appear twice.
type Charter struct {
	// Name is part of every signature. Never give it to a second cluster that has the same keys, or
	// messages and certificates of the first would be valid there.
	Name string

	Version  uint64    // from 1; each amendment adds 1
	Replicas []Replica // 4 to 13
	Members  []Member  // 1,000 at most

	// MaxHold is how long a lock or a leadership may be held before its holder is told to stop. If
	// the holder does not release it, it is freed when its session's current lease ends. Zero means
	// no limit.
	//
	// The limit is in cluster time, like a session's TTL. That never runs fast. It runs slow while
	// commits are slow, and stops without a quorum. See
	// https://github.com/clatter-go/clatter/blob/main/docs/guides/byzantine.md.
	MaxHold time.Duration
}

// Replica is a party that runs the state machine.
type Replica struct {
	Name     string
	Addr     string // host:port for clients
	PeerAddr string // host:port for other replicas
	Key      ed25519.PublicKey
}

// Member is a party that makes calls. Read and Write are prefixes of the names of locks, elections,
// keys and counters, at most 64 of each. The empty prefix covers every name, and Write implies Read.
type Member struct {
	Name        string
	Key         ed25519.PublicKey
	Read, Write []string
}

const (
	minReplicas = 4
	maxMembers  = 1000
	maxPrefixes = 64
	maxPrefix   = 256
	maxName     = 64
	maxAddr     = 260
)

// Faults returns f, the number of faulty replicas that the cluster tolerates.
func (c Charter) Faults() int { return max(len(c.Replicas)-1, 0) / 3 }

// Quorum returns how many replicas are needed to make progress or to approve an amendment.
func (c Charter) Quorum() int { return 2*len(c.Replicas)/3 + 1 }

// Hash returns the SHA-256 of the charter's binary form. Parties compare it to confirm that they
// have the same charter.
func (c Charter) Hash() [sha256.Size]byte { return sha256.Sum256(c.encode()) }

// Clone returns a copy that shares no memory with c.
func (c Charter) Clone() Charter {
	c.Replicas, c.Members = slices.Clone(c.Replicas), slices.Clone(c.Members)
	for i := range c.Replicas {
		c.Replicas[i].Key = slices.Clone(c.Replicas[i].Key)
	}
	for i := range c.Members {
		c.Members[i] = c.Members[i].clone()
	}
	return c
}

func (m Member) clone() Member {
	return Member{Name: m.Name, Key: slices.Clone(m.Key), Read: slices.Clone(m.Read), Write: slices.Clone(m.Write)}
}

func (c Charter) replica(key wire.Key) (Replica, bool) {
	for _, r := range c.Replicas {
		if bytes.Equal(r.Key, key[:]) {
			return r, true
		}
	}
	return Replica{}, false
}

func (c Charter) member(key wire.Key) (Member, bool) {
	for _, m := range c.Members {
		if bytes.Equal(m.Key, key[:]) {
			return m, true
		}
	}
	return Member{}, false
}

// Validate returns a *[CharterError] if the charter cannot be used.
func (c Charter) Validate() error {
	// Replicas run this on amendments, so the verdict must not depend on the build. That is why it
	// uses no Unicode table that changes between Go releases.
	switch {
	case !validName(c.Name):
		return charterError("cluster %s: %s", display.Quote(c.Name), nameRule)
	case c.Version == 0:
		return charterError("the version is 0: the first charter has version 1")
	case len(c.Replicas) < minReplicas || len(c.Replicas) > wire.MaxReplicas:
		return charterError("%d replicas: a cluster has %d to %d", len(c.Replicas), minReplicas, wire.MaxReplicas)
	case len(c.Members) > maxMembers:
		return charterError("%d members: at most %d are allowed", len(c.Members), maxMembers)
	case c.MaxHold < 0 || (c.MaxHold > 0 && c.MaxHold < time.Second):
		return charterError("the longest hold is %v: use at least 1s, or 0 for no limit", c.MaxHold)
	}

	seen := owners{}
	for _, r := range c.Replicas {
		if err := seen.addReplica(r); err != nil {
			return err
		}
	}
	for _, m := range c.Members {
		if err := seen.addMember(m); err != nil {
			return err
		}
	}

	if size := len(c.encode()); size > wire.MaxCharter {
		return charterError("it has %d bytes, and at most %d are allowed: use fewer or shorter prefixes", size, wire.MaxCharter)
	}

	return nil
}

const nameRule = `a name has 1 to 64 ASCII letters, digits and the characters "._-@"`

func validName(name string) bool {
	return name != "" && len(name) <= maxName && !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-@", r)
	})
}

// owners maps each name, key and address of a charter to the party that has it.
type owners map[string]string

func (o owners) claim(party, what, value string) *CharterError {
	switch other, taken := o[what+"\x00"+value]; {
	case other == party && what == "address":
		return charterError("%s has the same address for addr and peer: give each its own port", party)
	case other == party:
		return charterError("%s is listed twice", party)
	case taken:
		return charterError("%s has the same %s as %s", party, what, other)
	}
	o[what+"\x00"+value] = party
	return nil
}

func (o owners) addParty(role, name string, key ed25519.PublicKey) (party string, err *CharterError) {
	party = role + " " + display.Quote(name)
	if !validName(name) {
		return "", charterError("%s: %s", party, nameRule)
	}
	if err := wire.CheckPublic(key); err != nil {
		return "", charterError("%s: %v", party, err)
	}
	if err := o.claim(party, "name", role+strings.ToLower(name)); err != nil {
		return "", err
	}
	return party, o.claim(party, "key", string(key))
}

func (o owners) addReplica(r Replica) *CharterError {
	party, err := o.addParty("replica", r.Name, r.Key)
	if err != nil {
		return err
	}
	for _, addr := range []string{r.Addr, r.PeerAddr} {
		host, port, splitErr := net.SplitHostPort(addr)
		n, portErr := strconv.ParseUint(port, 10, 16)
		odd := strings.ContainsFunc(addr, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`/"@,`, r) })
		if splitErr != nil || portErr != nil || host == "" || n == 0 || odd || len(addr) > maxAddr {
			return charterError("%s: address %s is not of the form host:port", party, display.Quote(addr))
		}
		if net.ParseIP(host).IsUnspecified() {
			return charterError("%s: address %s cannot be dialed: "+
				"give the address at which others reach the replica (--listen and --peer-listen set where it listens)",
				party, display.Quote(addr))
		}
		if err := o.claim(party, "address", fmt.Sprint(strings.ToLower(host), " ", n)); err != nil {
			return err
		}
	}
	return nil
}

func (o owners) addMember(m Member) *CharterError {
	party, err := o.addParty("member", m.Name, m.Key)
	if err != nil {
		return err
	}
	if max(len(m.Read), len(m.Write)) > maxPrefixes {
		return charterError("%s: at most %d prefixes are allowed for reading, and as many for writing", party, maxPrefixes)
	}
	for _, p := range slices.Concat(m.Read, m.Write) {
		if len(p) > maxPrefix || !utf8.ValidString(p) || strings.ContainsFunc(p, unicode.IsControl) {
			return charterError("%s: prefix %s: a prefix has at most %d bytes of UTF-8 without control characters", party, display.Quote(p), maxPrefix)
		}
	}
	return nil
}

// MarshalBinary returns the form in which replicas sign and store a valid charter.
func (c Charter) MarshalBinary() ([]byte, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return c.encode(), nil
}

func (c Charter) encode() []byte {
	w := wire.Writer{wire.Format}
	w.Text(c.Name)
	w.Uint(c.Version)
	w.Uint(uint64(c.MaxHold))
	w.Count(len(c.Replicas))
	for _, r := range slices.SortedFunc(slices.Values(c.Replicas), func(a, b Replica) int { return strings.Compare(a.Name, b.Name) }) {
		w.Text(r.Name)
		w.Text(r.Addr)
		w.Text(r.PeerAddr)
		w.Bytes(r.Key)
	}
	w.Count(len(c.Members))
	for _, m := range slices.SortedFunc(slices.Values(c.Members), func(a, b Member) int { return strings.Compare(a.Name, b.Name) }) {
		w.Text(m.Name)
		w.Bytes(m.Key)
		for _, prefixes := range [][]string{m.Read, m.Write} {
			w.Count(len(prefixes))
			for _, p := range slices.Sorted(slices.Values(prefixes)) {
				w.Text(p)
			}
		}
	}
	return w
}

// UnmarshalBinary reads and validates what MarshalBinary wrote. After an error, c is unchanged.
func (c *Charter) UnmarshalBinary(b []byte) error {
	r := wire.NewReader(b)
	if format := r.Byte(); len(b) > 0 && format != wire.Format {
		return charterError("binary format %d, but this build reads format %d", format, wire.Format)
	}
	got := Charter{Name: r.Text(), Version: r.Uint(), MaxHold: time.Duration(r.Uint())}
	for range r.Count(wire.MaxReplicas) {
		got.Replicas = append(got.Replicas, Replica{Name: r.Text(), Addr: r.Text(), PeerAddr: r.Text(), Key: slices.Clone(r.Bytes())})
	}
	prefixes := func() (all []string) {
		for range r.Count(maxPrefixes) {
			all = append(all, r.Text())
		}
		return all
	}
	for range r.Count(maxMembers) {
		got.Members = append(got.Members, Member{Name: r.Text(), Key: slices.Clone(r.Bytes()), Read: prefixes(), Write: prefixes()})
	}
	if err := r.End(); err != nil {
		return charterError("%v", err)
	}
	if err := got.Validate(); err != nil {
		return err
	}
	*c = got
	return nil
}
