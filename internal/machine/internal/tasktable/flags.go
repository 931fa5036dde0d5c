package tasktable

import "github.com/clatter-go/clatter/internal/codec"

// flags share one byte, because another field would move extras into the allocator's next size class.
type flags uint8

const (
	flagUnconfirmed  flags = 1 << iota // its worker has yet to send EndReceived, or see leftRunning
	flagErrorOmitted                   // there was no memory for its last error; see omitsError
	flagHadWindow                      // it has succeeded, and its unique key had a window; see hadUniqueKey
	flagDeferred                       // it is counted in queue.deferred; not stored
)

func (f flags) has(flag flags) bool { return f&flag != 0 }

func (f *flags) set(flag flags, on bool) {
	*f &^= flag
	if on {
		*f |= flag
	}
}

// field reads or writes one flag as a bool.
func (f *flags) field(k *codec.Coder, flag flags) {
	on := f.has(flag)
	k.Bool(&on)
	f.set(flag, on)
}
