package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/transport"
)

const (
	// methodHealth takes the genesis hash, as an ID request whose id is the caller's scheduling delay in
	// ns, and answers a quorumReport.
	methodHealth = "consensus/health"

	healthEvery = 2 * time.Second
	// healthValid is how long an answer is used. It outlasts one failed check.
	healthValid = 3 * healthEvery
)

// quorumReport is the leader's view of the voters, as a node that does not lead has received it.
type quorumReport struct {
	asked     time.Time
	received  time.Time
	term      uint64
	leader    string // "" if the sender is in touch with none
	tolerates int
	voters    []string
	standbys  []string
	late      lag.Late // the voter with the longest scheduling delay

	seedReason string // see Engine.seedReason
}

// describes reports whether r is a recent report about the leader that s names. r may be nil.
func (r *quorumReport) describes(s *Status) bool {
	return r != nil && r.term == s.Term && r.leader == s.Leader && time.Since(r.received) < r.late.Stretch(healthValid)
}

// checkHealth keeps Status true on a node that does not lead, until ctx ends. It sends one small
// request over the client's route to the leader every healthEvery, which touches neither the log
// nor the disk. Without it an idle link would outlive its leader until the connection times out.
// The request and its answer also tell the leader and this node of each other's scheduling delay, and
// this node why a new cluster waits for its first state.
func (e *Engine) checkHealth(ctx context.Context) {
	var waiting seedLog
	for {
		_, _, hintChanged := e.hint.Read()
		if wait.Await(ctx, healthEvery, hintChanged, nil) {
			// A new leader needs a moment to hear from its followers.
			wait.Sleep(ctx, e.cfg.Pace.ElectionTimeout())
		}
		if ctx.Err() != nil {
			return
		}
		// If the replica stops, these are the last seats that this node knows.
		if v := e.member(); v != nil && !v.Silenced() && !v.OutOfTouch() {
			e.told.Store(v.Members())
		}
		if l := e.driver.RemoteLink(); l != nil {
			e.checkLink(ctx, l)
			waiting.note(e)
		}
	}
}

// checkLink asks the node at the other end of l for a report. If that node is silent, l is examined
// like a link that owes answers, and ends unless the node responds.
func (e *Engine) checkLink(ctx context.Context, l *client.RemoteLink) {
	limit := lag.Of(e).Stretch(max(protocol.RequestTimeout, e.cfg.Pace.ElectionTimeout()))
	answered := make(chan bool, 1)
	// An answer after the limit still counts, because it says why the node is slow.
	e.background(func() { answered <- e.askHealth(ctx, l.Name, limit+lag.Allowance(lag.Max, 2)) })
	overdue := time.NewTimer(limit)
	defer overdue.Stop()
	select {
	case ok := <-answered:
		if ok {
			return
		}
	case <-overdue.C:
	case <-ctx.Done():
	}
	// Where Status does not rest on the link, it is left to the next call to find a new route.
	if ctx.Err() == nil && (l.Relayed || e.quorumStatus().Leader != "") {
		e.driver.Check(ctx, l)
	}
}

// askHealth sends this node's scheduling delay, and keeps the report unless a later request has brought one.
func (e *Engine) askHealth(ctx context.Context, name string, limit time.Duration) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	asked := time.Now()
	own, _ := e.cfg.Transport.SchedulingDelay()
	b, err := e.cfg.Transport.Call(ctx, name, methodHealth, e.seatRequest(uint64(own)))
	if err != nil {
		_, refused := errors.AsType[*transport.RemoteError](err)
		return refused
	}
	if r, err := readQuorumReport(b); err == nil {
		r.asked, r.received = asked, time.Now()
		e.hint.Learn(r.term, r.leader)
		if last := e.reported.Load(); last == nil || !last.asked.After(asked) {
			e.reported.CompareAndSwap(last, r)
		}
	}
	return true
}

// answerHealth is asked of the leader, or of the voter that relays the caller's link.
func (e *Engine) answerHealth(_ context.Context, from transport.Peer, req []byte) ([]byte, error) {
	delay, err := e.seatRequested(req)
	if err != nil {
		return nil, err
	}
	s := e.quorumStatus()
	e.delays.record(from.Name, slices.Contains(s.Voters, from.Name), time.Duration(delay))
	late := e.firstHandDelay()
	late.Voter = cmp.Or(late.Voter, e.cfg.Name)
	return appendQuorumReport(nil, &quorumReport{
		term:       s.Term,
		leader:     s.Leader,
		tolerates:  s.Tolerates,
		voters:     s.Voters,
		standbys:   s.Standbys,
		late:       late,
		seedReason: e.seedReason(),
	}), nil
}

// appendQuorumReport writes term | tolerates | leader | voters | standbys | a late voter's delay | its name | seed reason,
// and leaves out the empty fields at the end. A text and a list have their length in front. Readers ignore appended bytes.
func appendQuorumReport(b []byte, r *quorumReport) []byte {
	b = binary.AppendUvarint(b, r.term)
	b = binary.AppendUvarint(b, uint64(r.tolerates))
	b = append(binary.AppendUvarint(b, uint64(len(r.leader))), r.leader...)
	for _, names := range [][]string{r.voters, r.standbys} {
		b = binary.AppendUvarint(b, uint64(len(names)))
		for _, name := range names {
			b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
		}
	}
	if r.late.Delay > 0 || r.seedReason != "" {
		b = binary.AppendUvarint(b, uint64(r.late.Delay))
		b = append(binary.AppendUvarint(b, uint64(len(r.late.Voter))), r.late.Voter...)
	}
	if r.seedReason != "" {
		b = append(binary.AppendUvarint(b, uint64(len(r.seedReason))), r.seedReason...)
	}
	return b
}

func readQuorumReport(b []byte) (*quorumReport, error) {
	p := protocol.Parser{Rest: b}
	term, tolerates := p.Uvarint(), p.Uvarint()
	r := &quorumReport{term: term, leader: string(p.Body())}
	for _, names := range []*[]string{&r.voters, &r.standbys} {
		for n := p.Uvarint(); n > 0 && !p.Bad; n-- {
			name := p.Body()
			p.Bad = p.Bad || len(name) == 0
			*names = append(*names, string(name))
		}
	}
	if p.Bad || tolerates > uint64(len(r.voters)) {
		return nil, protocol.ErrMalformed
	}
	r.tolerates = int(tolerates)
	if delay, voter := time.Duration(p.Uvarint()), p.Body(); !p.Bad && delay > 0 && len(voter) > 0 {
		r.late = lag.Late{Voter: string(voter), Delay: delay}
	}
	if reason := p.Body(); !p.Bad {
		r.seedReason = display.Text(string(reason))
	}
	return r, nil
}
