package workqueue

const (
	maxName    = 256      // bytes, also of a key
	maxPayload = 1 << 20  // and of all payloads of a SubmitAll
	maxResult  = 64 << 10 // and of a checkpoint
	maxText    = 4 << 10  // of an error or a reason; what is longer is cut
)

// noTask is the reason for refusing an ID, which is its argument.
const noTask = "names %.80q, which is no task of a durable queue"
