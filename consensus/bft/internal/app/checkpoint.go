package app

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// A checkpoint is, in this order: magic, the rules, MachineVersion, the height, the step, the charter,
// each replica's vote, the accounts, the sessions, the ledger and the machine's snapshot. Maps are
// written in the order of their keys, and accounts are referred to by their position.
const magic = "clatter bft checkpoint\n"

// unlimited is the limit of a list that only the size of the checkpoint bounds.
const unlimited = math.MaxInt32

// CheckpointError says why a checkpoint cannot be restored.
type CheckpointError struct{ Reason string }

// Error gives the reason.
func (e *CheckpointError) Error() string { return "invalid checkpoint: " + e.Reason }

// Checkpoint returns the whole state. Replicas at the same height return the same bytes.
func (a *App) Checkpoint() []byte {
	w := wire.Writer(magic)
	w.Uint(a.rules)
	w.Uint(MachineVersion)
	w.Uint(a.height)
	w.Uint(a.step)
	w.Bytes(a.encoded)
	for _, r := range a.charter.Replicas {
		w.Flag(a.votes[wire.KeyOf(r.Key)])
	}

	position := map[*account]int{}
	w.Count(len(a.accounts))
	for i, name := range slices.Sorted(maps.Keys(a.accounts)) {
		position[a.accounts[name]] = i
		a.accounts[name].write(&w)
	}

	w.Count(len(a.sessions))
	for _, id := range slices.Sorted(maps.Keys(a.sessions)) {
		w.Uint(uint64(id))
		w.Count(position[a.sessions[id].owner])
		a.sessions[id].write(&w)
	}

	for _, charges := range a.ledger {
		w.Count(len(charges))
		for _, name := range slices.Sorted(maps.Keys(charges)) {
			w.Text(name)
			w.Count(position[charges[name].payer])
			w.Uint(charges[name].size)
		}
	}

	w.Bytes(a.machine.Encode())
	return w
}

// FromCheckpoint returns the state of a checkpoint whose SHA-256 must be sum. It decodes nothing before it
// has checked that. Any error is a *CheckpointError.
func FromCheckpoint(checkpoint []byte, sum [sha256.Size]byte) (*App, error) {
	if sha256.Sum256(checkpoint) != sum {
		return nil, &CheckpointError{fmt.Sprintf("checksum mismatch (%d bytes)", len(checkpoint))}
	}
	a, err := decode(checkpoint)
	if err != nil {
		return nil, &CheckpointError{err.Error()}
	}
	return a, nil
}

func decode(checkpoint []byte) (*App, error) {
	rest, ok := bytes.CutPrefix(checkpoint, []byte(magic))
	if !ok {
		return nil, errors.New("it does not begin like one")
	}

	r := wire.NewReader(rest)
	a := empty()
	a.rules = r.Uint()
	if v := r.Uint(); a.rules < FirstRules || a.rules > NewestRules || v != MachineVersion {
		return nil, fmt.Errorf(
			"it has rules %d and state machine version %d, but this build has rules up to %d and version %d: "+
				"run the build that the other replicas run",
			a.rules, v, NewestRules, MachineVersion)
	}
	a.height, a.step = r.Uint(), r.Uint()

	encoded := slices.Clone(r.Bytes())
	var charter bft.Charter
	if err := charter.UnmarshalBinary(encoded); err != nil {
		return nil, err
	}
	a.install(charter, encoded)
	for _, replica := range charter.Replicas {
		a.votes[wire.KeyOf(replica.Key)] = r.Flag()
	}

	payer := a.readAccounts(r)
	for n := r.Count(unlimited); n > 0 && r.OK(); n-- {
		id, s := command.SessionID(r.Uint()), &session{owner: payer(), holds: map[uint64]hold{}}
		s.read(r)
		s.owner.sessions++
		a.sessions[id] = s
	}

	for t := range tables {
		for n := r.Count(unlimited); n > 0 && r.OK(); n-- {
			a.ledger.set(t, r.Text(), charge{payer(), r.Uint()})
		}
	}

	snapshot := r.Bytes()
	if err := r.End(); err != nil {
		return nil, err
	}
	if err := a.machine.Restore(snapshot); err != nil {
		return nil, err
	}

	if a.machine.Version() != MachineVersion || a.machine.Clock() != a.step*stepNanos {
		return nil, errors.New("the state machine has another version or time than the rest")
	}

	return a, nil
}

// readAccounts returns a function that reads a reference to one of them.
func (a *App) readAccounts(r *wire.Reader) func() *account {
	var all []*account
	for n := r.Count(unlimited); n > 0 && r.OK(); n-- {
		name := r.Text()
		if a.accounts[name] == nil {
			a.accounts[name] = &account{Name: name}
		}
		a.accounts[name].read(r)
		all = append(all, a.accounts[name])
	}
	return func() *account {
		if i := r.Uint(); i < uint64(len(all)) {
			return all[i]
		}
		r.Fail("unknown account")
		return &account{}
	}
}

func (acct *account) write(w *wire.Writer) {
	w.Text(acct.Name)
	w.Uint(acct.minBirth)
	w.Uint(acct.recent.minute)
	w.Uint(acct.recent.count)
	w.Uint(acct.recent.bytes)
	w.Count(len(acct.streams))
	for _, s := range slices.SortedFunc(maps.Values(acct.streams), func(a, b *stream) int { return bytes.Compare(a.Client[:], b.Client[:]) }) {
		w.Fixed(s.Client[:])
		w.Uint(s.Birth)
		s.batches.write(w)
		w.Uint(s.letters)
		w.Uint(s.used)
	}
}

// read reads what follows the name.
func (acct *account) read(r *wire.Reader) {
	acct.minBirth, acct.recent = r.Uint(), recent{r.Uint(), r.Uint(), r.Uint()}
	acct.streams = map[wire.ClientID]*stream{}
	for range r.Count(MaxStreams) {
		s := &stream{}
		r.Fixed(s.Client[:])
		s.Birth = r.Uint()
		s.batches.read(r)
		s.letters, s.used = r.Uint(), r.Uint()
		acct.streams[s.Client] = s
	}
}

func (s *numbers) write(w *wire.Writer) { w.Uint(s.highest); w.Fixed(s.present[:]) }
func (s *numbers) read(r *wire.Reader)  { s.highest = r.Uint(); r.Fixed(s.present[:]) }

func (s *session) write(w *wire.Writer) {
	w.Fixed(s.client[:])
	w.Uint(s.ttl)
	s.sequences.write(w)
	w.Count(len(s.holds))
	for _, seq := range slices.Sorted(maps.Keys(s.holds)) {
		h := s.holds[seq]
		w.Uint(seq)
		w.Uint(uint64(h.space))
		w.Text(h.name)
		w.Uint(h.size)
	}
}

func (s *session) read(r *wire.Reader) {
	r.Fixed(s.client[:])
	s.ttl = r.Uint()
	s.sequences.read(r)
	for range r.Count(maxHolds) {
		s.add(r.Uint(), hold{command.Space(r.Byte()), r.Text(), r.Uint()})
	}
}

// Forge returns a well-formed checkpoint of the same height in which an hour has passed, so that
// every lease has expired. It is what a lying replica sends. Anything else than a checkpoint gets a
// byte appended.
func Forge(checkpoint []byte) []byte {
	a, err := decode(checkpoint)
	if err != nil {
		return append(slices.Clone(checkpoint), 0)
	}
	a.block = &block{mail: map[*stream]*Mail{}}
	a.step += 60 * stepsAMinute
	a.run(command.OpExpire, &command.Expire{Limit: expireLimit})
	return a.Checkpoint()
}
