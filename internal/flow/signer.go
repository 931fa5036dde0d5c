package flow

import "github.com/clatter-go/clatter/internal/command"

// maxSignature is at least the bytes that a [Signer] and the other fields add to a command's body and OnceKey.
const maxSignature = 64 + 10*MaxNamed

// MaxNamed is the number of answers above its floor that one command acknowledges at most.
const MaxNamed = 128

// A Signer is the session's side of one command that has no sequence number yet. The command gets one
// only when it is sent. Until then it may be overtaken or abandoned without a trace, and it carries
// current acknowledgements however long it has waited.
//
// The sender calls all methods under its own lock, so they must not block or call the sender.
type Signer interface {
	// Sign returns the fields Seq, Floor and Done of the command. It is called at most once.
	Sign() (seq, floor uint64, done []uint64)
	// Answered says that the answer has arrived after the caller had given up. The sender keeps it for
	// Retry, so the cluster may forget it.
	Answered(res command.Result)
	// Share returns the signer of a command that carries this one and others of its session. Their own
	// signers then sign nothing.
	Share() SharedSigner
}

// A SharedSigner signs a command that has no single caller, so its sender reports the end: with Answered,
// with Unanswered, or with Answered after Unanswered.
type SharedSigner interface {
	Signer
	// Unanswered says that no caller waits any more. With mayRetry, one of them can still ask for the outcome.
	Unanswered(mayRetry bool)
}

// Sign has s fill in the fields of cmd, and returns the encoded command, which may share the memory of its body.
func Sign(cmd *command.Cmd, s Signer) []byte {
	cmd.Seq, cmd.Floor, cmd.Done = s.Sign()
	return cmd.EncodeInPlace()
}

// Prepare returns the size of a command, and encodes it unless s can sign it later. s may be nil. A command
// that is nearly as large as limit is signed at once, because only its encoding shows whether it fits.
func Prepare(cmd *command.Cmd, s Signer, limit int) (encoded []byte, size int) {
	const usualHead = 16
	content := len(cmd.Body) + len(cmd.Once.Key) + len(cmd.Once.Digest)

	switch {
	case s == nil:
		encoded = cmd.Encode()
	case content+maxSignature > limit:
		encoded = Sign(cmd, s)
	default:
		return nil, usualHead + content
	}
	return encoded, len(encoded)
}

// Crowded reports whether res refuses a command because its session has too many unacknowledged answers.
// No copy of such a command was applied or ever will be, so it may be repeated under a new sequence number.
func Crowded(res *command.Result) bool {
	if res.Code != command.WindowFull {
		return false
	}
	bound := res.RefusedBy()
	return bound == command.BoundOutstanding || bound == command.BoundAnswers
}

// FirstAnswer interprets the answer to the only copy of a command that was ever sent. Stale then says
// that the session's window had no room to wait for the command, and so that nothing has happened.
func FirstAnswer(res command.Result) command.Result {
	if res.Code == command.Stale {
		return command.Result{Code: command.WindowFull, Bound: command.BoundOutstanding}
	}
	return res
}
