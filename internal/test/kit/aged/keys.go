package aged

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func (b *builder) write(ops ...command.KeyOp) { b.do(b.app, command.OpTxn, &command.Txn{Ops: ops}) }

// keys leaves keys of every lifetime, directories, and a history that has dropped its oldest events.
func (b *builder) keys() {
	for i := range many {
		b.write(command.KeyOp{Kind: command.KeyAppend, Key: name("directory", i) + "/"})
	}
	b.do(b.app, command.OpDelete, &command.Delete{Kind: command.RecordDirectory, Name: name("directory", 0) + "/"})
	owner := b.open("owner")
	for i := range generations {
		put := command.KeyOp{Kind: command.KeyPut, Key: name("key", i), Value: value(i, i%50)}
		switch i % 4 {
		case 1:
			put.Session = owner.id
		case 2:
			put.TTL = long
		case 3:
			put.TTL, put.RealTime = long, true
		}
		b.write(put)
		if i%3 > 0 {
			b.write(command.KeyOp{Kind: command.KeyDelete, Key: put.Key})
		}
	}
	b.write(command.KeyOp{Kind: command.KeyPut, Key: "aged/large", Value: value(1, 300<<10)}) // one record above every buffer
	b.acquire(owner, command.Acquire{Space: command.SpaceElection, Name: "recent"})
}

// counters leaves counters and blocks of IDs.
func (b *builder) counters() {
	for i := range many {
		b.add(b.app, command.OpAdd, &command.Add{Name: name("counter", i), Delta: int64(i - 10)})
		b.add(b.app, command.OpIDBlock, &command.IDBlock{Name: name("ids", i), Size: 100})
	}
	b.add(b.app, command.OpDelete, &command.Delete{Kind: command.RecordCounter, Name: name("ids", 0)})
	b.commit()
}

// onceKeys leaves the results of named calls, one of which is void because its queue was deleted.
func (b *builder) onceKeys() {
	once := func(i int, op command.Op, body command.Message) {
		b.add(b.app, op, body).Once = command.OnceKey{Key: name("once", i), Digest: value(i, 32)}
	}
	for i := range many {
		once(i, command.OpAdd, &command.Add{Name: "aged/calls", Delta: 1})
	}
	once(many, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "aged/once"}}})
	once(many+1, command.OpSubmit, &command.Submit{Queue: "deleted", Tasks: []command.TaskSpec{{}}})
	for i := 0; i < many && b.version >= version.Fifth; i++ {
		b.add(b.app, command.OpAdd, &command.Add{Name: "aged/requests", Delta: 1}).Once = command.OnceKey{
			Key:    name("request", i) + command.RequestSuffix,
			Digest: value(i, 32),
		}
	}
	for i := 0; i < many && b.version >= version.AutomaticRequestIDs; i++ {
		b.add(b.app, command.OpAdd, &command.Add{Name: "aged/automatic", Delta: 1}).Once = command.OnceKey{
			Key:    name("automatic", i) + command.AutomaticSuffix,
			Digest: value(i, 32),
		}
	}
	if b.version >= version.WholeOnceWindow {
		for i := range 4 * many { // its records are small
			once(many+2+i, command.OpAdd, &command.Add{Name: "aged/window", Delta: 1})
		}
		automatic := func(key string, op command.Op, body command.Message) {
			b.add(b.app, op, body).Once = command.OnceKey{Key: key + command.AutomaticSuffix}
		}
		automatic("put", command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "aged/once"}}})
		automatic("submit", command.OpSubmit, &command.Submit{Queue: "deleted", Tasks: []command.TaskSpec{{}}})
	}
	b.add(b.app, command.OpDeleteQueue, &command.DeleteQueue{Queue: "deleted", Force: true})
	b.commit()
}

// limiters leaves a limiter whose buckets are partly counted in former limits, and one with a lease.
func (b *builder) limiters() {
	limit := func(burst uint64) command.Limit { return command.Limit{Tokens: 1, Span: long, Burst: burst} }
	take := func(i int, under command.Limit) {
		b.do(b.app, command.OpTake, &command.Take{Name: "aged/limiter", Limit: under, Key: name("bucket", i), N: 50, Lease: long, Want: 5})
	}
	b.wait(time.Second)
	for i := range many {
		take(i, limit(100))
	}
	b.do(b.app, command.OpSetLimit, &command.SetLimit{Name: "aged/limiter", First: limit(100), Limit: limit(20)})
	policy := command.LimitRefuse
	if b.version >= version.FollowedLimits {
		policy = command.LimitFollow
	}
	// A refusal converts the bucket, which has taken more than the new limit allows.
	b.add(b.app, command.OpTake, &command.Take{Name: "aged/limiter", Limit: limit(20), Key: name("bucket", 0), N: 1, Policy: policy}).accept = []command.Code{command.Limited}
	b.do(b.app, command.OpTake, &command.Take{Name: "aged/leased", Limit: limit(100), N: 1, Lease: long, Want: 5})
}
