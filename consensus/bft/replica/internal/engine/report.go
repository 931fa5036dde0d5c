package engine

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// Report is the status that a replica tells members and other replicas' operators. It is only a claim.
type Report struct {
	Problem    string        `json:"problem"`
	Height     uint64        `json:"height"`
	Round      int           `json:"round"`
	Pending    int           `json:"pending"`
	BlockAge   time.Duration `json:"block_age"` // 0 if there was no block since the start
	Rules      uint64        `json:"rules"`
	BuildRules uint64        `json:"build_rules"`
	Peers      []string      `json:"peers"`
	Diverged   []string      `json:"diverged"`
	Liars      []string      `json:"liars"`
	Charter    []byte        `json:"charter"` // in its binary form
}

func (e *Engine) report() []byte {
	s := e.Status()
	r := Report{
		Problem:    s.Problem,
		Height:     s.Height,
		Round:      s.Round,
		Pending:    s.Pending,
		Rules:      s.Rules,
		BuildRules: s.BuildRules,
		Peers:      s.Peers,
		Diverged:   s.Diverged,
	}
	if !s.LastBlock.IsZero() {
		r.BlockAge = time.Since(s.LastBlock)
	}
	for _, p := range s.Liars {
		r.Liars = append(r.Liars, p.Name)
	}
	r.Charter = e.server.EncodedCharter()
	encoded, _ := json.Marshal(r) // these types cannot fail
	return encoded
}

// Inquire asks a replica for its report. key is a member's or a replica's. It needs no quorum.
func Inquire(ctx context.Context, r bft.Replica, key ed25519.PrivateKey) (report Report, err error) {
	config, err := wire.TLS(key, func(peer wire.Key) error {
		if peer != wire.KeyOf(r.Key) {
			return errors.New("it does not have the key that the charter lists for it")
		}
		return nil
	})
	if err != nil {
		return report, err
	}

	raw, err := new(net.Dialer).DialContext(ctx, "tcp", r.Addr)
	if err != nil {
		return report, err
	}

	secure := tls.Client(raw, config)
	conn := wire.NewConn(secure, new(atomic.Int64))
	var writer sync.WaitGroup
	defer writer.Wait()
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()

	// If ctx has ended, the read below fails too and gives the better explanation.
	if err := secure.Handshake(); err != nil && ctx.Err() == nil {
		return report, err
	}

	writer.Go(conn.WriteLoop)
	conn.Send(wire.FrameInquire, nil)
	switch typ, payload, err := conn.Read(2 * wire.MaxCharter); {
	case err == nil && typ == wire.FrameReport:
		err = json.Unmarshal(payload, &report)
		return report, err
	case ctx.Err() != nil:
		return report, errors.New("no answer in time; a new replica answers only once it has its state")
	case wire.KeyRefused(err):
		return report, errors.New("it refuses this key: its charter lacks it, or its build has only rules 1")
	}
	return report, errors.New("it runs but gives no status; its build may have only rules 1")
}
