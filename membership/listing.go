package membership

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/clatter-go/clatter/transport"
)

const (
	// methodListing asks a member for its roster. The request is empty, or the CRC-32 of the last
	// answer: then the member waits up to listingWait for a change, and answers nothing if there
	// is none.
	methodListing = "members/listing"
	listingWait   = time.Second
)

// answerListing serves observers; see [Observe].
func (l *List) answerListing(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	timer := time.NewTimer(listingWait)
	defer timer.Stop()
	for {
		b, changed, err := l.listing()
		if err != nil || len(req) != 4 || binary.BigEndian.Uint32(req) != crc32.ChecksumIEEE(b) {
			return b, err
		}
		select {
		case <-changed:
		case <-timer.C:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// listing encodes the members. Each is a string, to which later versions may append fields:
//
//	string name | uvarint boot | string address | u8 state | u64 since, Unix ns | string meta
func (l *List) listing() (b []byte, changed <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, nil, ErrClosed
	}
	var one []byte
	for _, e := range l.roster.sorted() {
		if e.state == StateLeft {
			continue
		}
		one = binary.AppendUvarint(appendString(one[:0], e.name), e.boot)
		one = append(appendString(one, e.addr.String()), byte(e.state))
		one = binary.BigEndian.AppendUint64(one, uint64(e.since.UnixNano()))
		b = appendString(b, string(appendString(one, string(e.meta.append(nil)))))
	}
	return b, l.changed, nil
}
