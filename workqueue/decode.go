package workqueue

import (
	"context"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
)

// A worker that cannot decode a payload hands the task back without using an attempt, and names its
// reader: a number for the payload types that the node handles. The task then goes to other readers
// only. Where that cannot be recorded, as at cluster version 1, the task is delayed instead.

// textUndecodable begins the error of such a task. A volatile task's origin recognizes the verdict by
// it, because the report of a thief has no field for that.
const textUndecodable = "the payload cannot be decoded on node "

// undecodable reports whether the worker could not decode the payload.
func (v *verdict) undecodable() bool {
	return v.end == snooze && strings.HasPrefix(v.err, textUndecodable)
}

// readers has the payload types of a queue's Handle and Reserve calls on this node.
type readers struct {
	id atomic.Uint64 // see [machine.Want].Reader

	mu       sync.Mutex // guards what follows
	types    map[reflect.Type]*payloadType
	renewing bool
	pause    time.Duration // before the last renewal
}

type payloadType struct {
	shape  uint64
	opaque bool // it decodes itself, so its shape does not tell what it accepts
	calls  int
}

// use registers the payload type of a call until done is called.
func (r *readers) use(e *env, t reflect.Type) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.types[t]
	if p == nil {
		p = &payloadType{}
		if p.shape, p.opaque = wire.Shape(t); p.opaque {
			p.shape += e.start
		}
		if r.types == nil {
			r.types = map[reflect.Type]*payloadType{}
		}
		r.types[t] = p
	}
	r.count(p, 1)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.count(p, -1)
	}
}

// count keeps the id while no call runs, as between two calls of Reserve. r.mu is held.
func (r *readers) count(p *payloadType, calls int) {
	p.calls += calls
	var sum uint64
	for _, p := range r.types {
		if p.calls > 0 {
			sum += p.shape
		}
	}
	if id := (sum | 1<<63) &^ machine.ReaderGeneration; sum != 0 && id != r.id.Load()&^machine.ReaderGeneration {
		r.id.Store(id)
	}
}

// inspect reports whether a type in use other than t decodes the payload, and whether one is opaque.
func (r *readers) inspect(t reflect.Type, payload []byte) (decodable, opaque bool) {
	var others []reflect.Type
	r.mu.Lock()
	for other, p := range r.types {
		opaque = opaque || p.calls > 0 && p.opaque
		if p.calls > 0 && other != t {
			others = append(others, other)
		}
	}
	r.mu.Unlock()
	for _, other := range others {
		decodable = decodable || wire.Unmarshal(payload, reflect.New(other).Interface()) == nil
	}
	return decodable, opaque
}

// renewReader moves to the next generation of the reader after a pause, and so asks again for the
// tasks that it has declined: code that decodes may depend on more than the payload.
func (x *executor) renewReader() {
	e, r := x.env, &x.readers
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.renewing {
		return
	}
	r.renewing, r.pause = true, min(max(2*r.pause, 5*time.Second), 5*time.Minute)
	pause := r.pause
	e.run(func() {
		if !e.sleep(pause) {
			return
		}
		r.mu.Lock()
		id := r.id.Load()
		r.id.Store(id&^machine.ReaderGeneration | (id+1)&machine.ReaderGeneration)
		r.renewing = false
		r.mu.Unlock()
		x.keeper.hungry()
	})
}

const (
	minDeclineDelay = 200 * time.Millisecond
	maxDeclineDelay = 30 * time.Second
)

// decline returns the verdict on a task whose payload failed to decode as a t with err. It names no reader
// if another call on this node can decode the payload.
func (x *executor) decline(t reflect.Type, j *job, err error) verdict {
	decodable, opaque := x.readers.inspect(t, j.payload)
	if decodable {
		return verdict{end: snooze, delay: minDeclineDelay}
	}
	if opaque {
		x.renewReader()
	}
	text, _ := read(err)
	x.unread.tell(x.env, x.queue, j, "the payload of a task is not what this program expects: it waits for a worker that can decode it", clip(text, maxText))
	// The task does not count how often it was declined, so the delay grows with its age.
	delay := min(max(time.Since(time.Unix(0, j.submitted))/4, minDeclineDelay), maxDeclineDelay)
	return verdict{
		end: snooze, delay: delay/2 + rand.N(delay/2), reader: x.readers.id.Load(),
		err: clip(textUndecodable+x.env.self+": "+text, maxText),
	}
}

// declineInPool is decline for a worker of Handle. If the task is for another call on this node, the
// worker stays busy until the task is back: as the last one to go idle it would get it again.
func (x *executor) declineInPool(ctx context.Context, t reflect.Type, j *job, err error) *verdict {
	v := x.decline(t, j, err)
	if v.reader == 0 {
		x.keeper.end(j, v)
		select {
		case <-time.After(2 * v.delay):
		case <-ctx.Done():
		}
	}
	return &v
}
