package protocol

import "time"

// RequestTimeout limits a small request to a peer.
const RequestTimeout = time.Second

// RetryWait is the first wait between two attempts.
const RetryWait = 10 * time.Millisecond

// OpenTimeout limits the opening of a stream.
const OpenTimeout = 2 * time.Second

// BulkTimeout is how long a snapshot or copy stream may be silent.
const BulkTimeout = 10 * time.Second
