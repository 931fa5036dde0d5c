package sim

import "github.com/clatter-go/clatter/internal/command"

// doMaybeBatched sends a command of op.Single(). Where the cluster version allows it, every other one
// travels as the last part of a batch, behind a denied copy and a malformed part. That draws nothing,
// so it changes no other choice of a seed.
func (c *client) doMaybeBatched(op command.Op, body command.Message, done func(command.Result)) {
	if c.w.check.machine.Version() < op.Since() || c.session.seq%2 == 0 {
		c.do(op.Single(), body, done)
		return
	}
	raw := command.Encode(body)
	parts := []command.Part{{Body: raw, Denied: true}, {Body: []byte{200}}, {Body: raw}}
	c.do(op, &command.Batch{Parts: parts}, func(r command.Result) {
		var a command.BatchAnswer
		if r.Code == command.OK && command.Decode(r.Body, &a) == nil && len(a.Results) == len(parts) {
			r = a.Results[len(parts)-1]
		}
		done(r)
	})
}

// batchEffect follows each part of a batch as a command of its own.
func (c *checker) batchEffect(cmd *command.Cmd, r *command.Result) {
	var m command.Batch
	var a command.BatchAnswer
	if command.Decode(cmd.Body, &m) != nil || command.Decode(r.Body, &a) != nil || len(a.Results) != len(m.Parts) {
		c.w.fail("a batch of %d parts has %d results", len(m.Parts), len(a.Results))
		return
	}
	c.w.stats.Versions.Batches++
	for i, p := range m.Parts {
		if valid := i == len(m.Parts)-1; valid == (a.Results[i].Code == command.Invalid) {
			c.w.fail("part %d of a batch is answered %+v", i, a.Results[i])
		}
		c.effect(&command.Cmd{Session: cmd.Session, Seq: cmd.Seq, Op: cmd.Op.Single(), Body: p.Body}, &a.Results[i])
	}
}
