package command

// From version.JoinedPuts on, a client may send the small writes of several callers as one OpTxnBatch. Each part
// is a transaction of its own, with its own once key, admission, events and result. Two things differ from OpTxn:
//
//   - The result of a part without a once key has no Body if [Txn.RevisionSuffices].
//   - A part can be omitted, so that it does nothing; see [Result.Omitted].

const (
	// maxJoinable is the size of a transaction above which sharing a command saves little.
	maxJoinable = 4 << 10

	// MaxTxnBatchAnswer is the bytes of result bodies after which the remaining parts are omitted. Without it,
	// a short batch could ask for hundreds of large old values.
	MaxTxnBatchAnswer = 64 << 10
)

// Joinable reports whether c is a write that is worth sending as a part of an OpTxnBatch: a small transaction
// with one operation, no tasks and a short answer. Only [NewCmd] returns such commands.
func (c *Cmd) Joinable() bool { return c.joinable }

// OmittedPart holds the place of a part that its sender leaves out of one copy of a batch.
func OmittedPart() Part { return Part{Denied: true} }

// OmittedResult is the result of a part that was omitted by its sender or by the state machine.
func OmittedResult() Result { return Result{Code: Invalid} }

// Omitted reports whether r is an [OmittedResult]. No copy of the batch applies that part, so it may be sent
// again under another sequence.
func (r *Result) Omitted() bool { return r.Code == Invalid && len(r.Body) == 0 }

// NewTxnBatch returns an OpTxnBatch that has room for [Cmd.EncodeInPlace].
func NewTxnBatch(parts []Part) Cmd {
	size := headRoom + perElement
	for i := range parts {
		size += perElement + len(parts[i].Body) + len(parts[i].Once.Key) + len(parts[i].Once.Digest)
	}

	buffer := Append(make([]byte, headRoom, size), &Batch{Parts: parts})
	return Cmd{Op: OpTxnBatch, Body: buffer[headRoom:], buffer: buffer}
}

// RevisionSuffices reports whether the [TxnAnswer] of c follows from c and the revision of its result.
func (c *Txn) RevisionSuffices() bool {
	if len(c.Ops) != 1 || len(c.Submits) > 0 || c.Ops[0].WantOld {
		return false
	}
	kind := c.Ops[0].Kind
	return kind == KeyPut || kind == KeyUpdate || kind == KeyDelete
}

// Answer returns the answer in res, which is the result of c if that has succeeded.
func (c *Txn) Answer(res *Result) (answer TxnAnswer, err error) {
	if len(res.Body) == 0 && c.RevisionSuffices() {
		return TxnAnswer{Done: []KeyDone{{Key: c.Ops[0].Key, Rev: res.Rev}}}, nil
	}
	err = Decode(res.Body, &answer)
	return answer, err
}
