package engine

import (
	"errors"
	"reflect"

	"github.com/cometbft/cometbft/consensus"
)

// maxDeferred limits the messages in memory. An ordinary height has a few for each pair of replicas.
const maxDeferred = 512

// deferredWAL writes a height to CometBFT's log only if its first round fails or the replica is
// stopped. Otherwise the log would cause most of the disk writes. After a crash in the first round,
// the signing record has the replica's votes and its locked block. Only consensus calls it.
type deferredWAL struct {
	*consensus.BaseWAL
	round   *int32
	held    []consensus.WALMessage
	writing bool // this height goes to the log
}

// deferWAL opens the log of a consensus that has not started.
func deferWAL(state *consensus.State, path string) error {
	wal, err := state.OpenWAL(path)
	if err == nil {
		deferred := &deferredWAL{BaseWAL: wal.(*consensus.BaseWAL), round: &state.Round}
		exposed(reflect.ValueOf(state).Elem().FieldByName("wal")).Set(reflect.ValueOf(deferred))
	}
	return err
}

func (w *deferredWAL) Write(m consensus.WALMessage) error {
	if _, end := m.(consensus.EndHeightMessage); end {
		w.held, w.writing = []consensus.WALMessage{m}, false
		return nil
	}
	w.held = append(w.held, m)
	w.writing = w.writing || *w.round > 0 || len(w.held) > maxDeferred
	if w.writing {
		return w.release()
	}
	return nil
}

// WriteSync leaves the sync to FlushAndSync, which precedes every signature.
func (w *deferredWAL) WriteSync(m consensus.WALMessage) error { return w.Write(m) }

func (w *deferredWAL) FlushAndSync() error {
	if !w.writing {
		return nil
	}
	return w.BaseWAL.FlushAndSync()
}

func (w *deferredWAL) Stop() error { return errors.Join(catch(w.release), w.BaseWAL.Stop()) }

func (w *deferredWAL) release() (err error) {
	held := w.held
	w.held = nil
	for _, m := range held {
		err = errors.Join(err, w.BaseWAL.Write(m))
	}
	return err
}
