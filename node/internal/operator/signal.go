package operator

import "time"

// SignalEcho is how long after a stop signal another one counts as the same. A process gets two at
// once if its whole group is signalled and its parent also forwards the signal, as timeout(1) does.
const SignalEcho = 500 * time.Millisecond
