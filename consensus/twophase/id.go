package twophase

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// ID names one branch: one participant's part of one transaction. It has 98 bytes, which are
// lowercase ASCII letters, digits and hyphens, whatever the names of the coordinator and the
// participant are:
//
//	clatter-CLUSTER-INCARNATION-COORDINATOR-TRANSACTION-PARTICIPANT
//
// The branches of one transaction differ only in the last field.
type ID string

const idPrefix = "clatter"

// era identifies one history of decisions. A new cluster or a restore begins another.
type era struct{ cluster, incarnation string }

// fields are the parts of an ID, in hexadecimal.
type fields struct {
	era
	coordinator, transaction, participant string
}

var fieldWidths = [...]int{16, 6, 16, 32, 16}

func (f fields) id() ID {
	return ID(idPrefix + "-" + f.cluster + "-" + f.incarnation + "-" + f.coordinator + "-" + f.transaction + "-" + f.participant)
}

// branch returns the ID of the same transaction's branch in a participant.
func (f fields) branch(part string) ID {
	f.participant = tag(part)
	return f.id()
}

// parse accepts exactly the format that id writes. An ID that passes is safe in an SQL literal.
func (id ID) parse() (fields, bool) {
	p := strings.SplitN(string(id), "-", len(fieldWidths)+1)
	if len(p) != len(fieldWidths)+1 || p[0] != idPrefix {
		return fields{}, false
	}
	for i, width := range fieldWidths {
		if len(p[i+1]) != width || strings.Trim(p[i+1], "0123456789abcdef") != "" {
			return fields{}, false
		}
	}
	return fields{era{p[1], p[2]}, p[3], p[4], p[5]}, true
}

// tag stands for a name in an ID.
func tag(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

func newTransaction() string {
	var b [16 - len(trackedMark)/2]byte
	_, _ = rand.Read(b[:]) // documented never to fail
	return trackedMark + hex.EncodeToString(b[:])
}
