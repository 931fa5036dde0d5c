package archive

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/textfile"
)

const (
	heartbeat    = 5 * time.Second  // between two writes of a claim
	claimSilence = 3 * heartbeat    // a claim that is seen not to change for so long is of a dead cluster
	claimExpiry  = 10 * time.Minute // so is one whose time is this old; it allows for clock skew
	maxClaim     = 4 << 10          // bytes
)

// claim is what a cluster tells its successor. The leader rewrites it at every heartbeat.
type claim struct {
	Time        time.Time   `json:"time"`
	Leader      string      `json:"leader"`
	Secret      string      `json:"secret_check"` // see secretCheck
	Incarnation uint64      `json:"incarnation"`  // the highest in which it may have issued numbers
	Revision    command.Rev `json:"revision,string"`
	Backup      string      `json:"backup,omitempty"`  // the newest that it has written or restored
	Stopped     bool        `json:"stopped,omitempty"` // Backup has every write that it acknowledged
}

// secretCheck tells apart clusters of one name, such as staging and production.
func secretCheck(secret []byte, o owner) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("clatter backup claim " + o.String()))
	return hex.EncodeToString(mac.Sum(nil)[:4])
}

func (a *Archiver) writeClaim(ctx context.Context, o owner, c claim) error {
	c.Time, c.Leader, c.Secret = time.Now().UTC(), a.cfg.Node, secretCheck(a.cfg.Secrets()[0], o)
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return a.folder.put(ctx, o.claimName(), append(data, '\n'))
}

func (a *Archiver) readClaim(ctx context.Context, o owner) (c claim, err error) {
	var data bytes.Buffer
	if err := a.folder.read(ctx, o.claimName(), maxClaim, &data); err != nil {
		return c, err
	}
	text, err := textfile.Decode(data.Bytes())
	if err != nil || json.Unmarshal([]byte(textfile.Trim(text)), &c) != nil || c.Time.IsZero() {
		return c, fmt.Errorf("%s is damaged: check that no other cluster uses the store, and then move that file away", a.folder.path(o.claimName()))
	}
	return c, nil
}

// renewClaim writes the claim of a cluster that owns the folder.
func (a *Archiver) renewClaim(ctx context.Context, stopped bool) error {
	p, s := a.cfg.Replica.Position(), a.known()
	if s.owner == (owner{}) || p.Cluster != s.owner.cluster {
		return nil
	}
	return a.writeClaim(ctx, s.owner, claim{Incarnation: max(s.reserved, command.IncarnationOf(p.Rev)), Revision: p.Rev, Backup: s.newest.name, Stopped: stopped})
}

// beat renews the claim at every heartbeat for which active is true, until ctx ends.
func (a *Archiver) beat(ctx context.Context, active func() bool) {
	for sleep(ctx, heartbeat, nil) {
		if active() {
			attempt, cancel := context.WithTimeout(ctx, heartbeat)
			_ = a.renewClaim(attempt, false) // the next backup reports a store that fails
			cancel()
		}
	}
}
