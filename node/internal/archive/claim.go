package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
)

const (
	heartbeat    = 5 * time.Second  // between two writes of a claim
	claimSilence = 3 * heartbeat    // a claim that is seen not to change for so long is of a dead cluster
	claimExpiry  = 10 * time.Minute // so is one whose time is this old; it allows for clock skew
	maxClaim     = 4 << 10          // bytes
)

// claim is what a cluster tells its successor, and its leader the other nodes. The leader rewrites it at every heartbeat.
type claim struct {
	Time        time.Time   `json:"time"`
	Leader      string      `json:"leader"`
	Secret      string      `json:"secret_check"` // see secretCheck
	Incarnation uint64      `json:"incarnation"`  // the highest in which it may have issued numbers
	Revision    command.Rev `json:"revision,string"`
	Backup      string      `json:"backup,omitempty"`  // the newest that it has written or restored
	Stopped     bool        `json:"stopped,omitempty"` // Backup has every write that it acknowledged

	Key      string        `json:"key_check,omitempty"` // the secretCheck of the key that encrypts
	SaveTime time.Duration `json:"save_ns,omitempty"`   // of the last backup
}

// secretCheck tells apart clusters of one name, such as staging and production.
func secretCheck(secret []byte, o owner) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("clatter backup claim " + o.String()))
	return hex.EncodeToString(mac.Sum(nil)[:4])
}

func anyMatches(secrets [][]byte, o owner, check string) bool {
	return slices.ContainsFunc(secrets, func(s []byte) bool { return secretCheck(s, o) == check })
}

func (a *Archiver) writeClaim(ctx context.Context, o owner, c claim) error {
	c.Time, c.Leader, c.Secret = time.Now().UTC(), a.cfg.Node, secretCheck(a.cfg.Secrets()[0], o)
	if len(a.cfg.Keys) > 0 {
		c.Key = secretCheck(a.cfg.Keys[0], o)
	}
	c.SaveTime = cmp.Or(a.known().saveTime, c.SaveTime)
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return a.folder.put(ctx, o.claimName(), bytes.NewReader(append(data, '\n')), int64(len(data))+1)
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
	return a.writeClaim(ctx, s.owner, claim{Incarnation: max(s.reserved, command.IncarnationOf(p.Rev)), Revision: p.Rev, Backup: cmp.Or(s.newest.name, s.inherited), Stopped: stopped})
}

// followClaim learns from the leader's claim how long a backup takes, and compares the keys.
func (a *Archiver) followClaim(ctx context.Context, c catalog) error {
	o := a.known().owner
	if !c.claimedBy(o) {
		return nil
	}
	leaders, err := a.readClaim(ctx, o)
	if err != nil {
		return err
	}
	a.update(func(s *state) { s.saveTime = cmp.Or(leaders.SaveTime, s.saveTime) })
	const advice = "give all nodes the same keys, and keep each key that was in use"
	switch {
	case leaders.Key == "" && len(a.cfg.Keys) > 0:
		return fmt.Errorf("this node has a key, but the leader %s does not encrypt its backups: %s", display.Name(leaders.Leader), advice)
	case leaders.Key != "" && !anyMatches(a.cfg.Keys, o, leaders.Key):
		return fmt.Errorf("the leader %s encrypts its backups with a key that this node lacks: %s", display.Name(leaders.Leader), advice)
	}
	return nil
}

// beat renews the claim at every heartbeat for which active is true, until ctx ends.
func (a *Archiver) beat(ctx context.Context, active func() bool) {
	for took := time.Duration(0); sleep(ctx, max(heartbeat-took, poll), nil); {
		began := time.Now()
		if active() {
			// One write that hangs is soon repeated, but a store that is always slow gets more time.
			attempt, cancel := context.WithTimeout(ctx, heartbeat+2*took)
			_ = a.renewClaim(attempt, false) // the next backup reports a store that fails
			cancel()
		}
		took = time.Since(began)
	}
}
