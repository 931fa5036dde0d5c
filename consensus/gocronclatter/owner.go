package gocronclatter

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// ownerSuffix follows the key of a tick. No job's key has it, because lock names have no control characters.
const ownerSuffix = "\towner"

// tickOwner says which locker has a tick. It has a key of its own, because all releases read that of the tick.
type tickOwner struct {
	Locker   string    `json:"locker"`
	Tick     time.Time `json:"tick"`
	LateCall time.Time `json:"late_call,omitzero"` // the last one that it has admitted in the second half of the period
}

// readOwner returns the zero value if no owner is recorded for the tick.
func readOwner(tx *kv.Tx, key string, tick time.Time) (tickOwner, error) {
	e, err := tx.Get(key + ownerSuffix)
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return tickOwner{}, err
	}
	var owner tickOwner
	if recorded := json.Unmarshal(e.Value, &owner) == nil && owner.Tick.Equal(tick); !recorded {
		owner = tickOwner{}
	}
	return owner, nil
}

func (o tickOwner) write(tx *kv.Tx, key string, expiry kv.PutOption) error {
	value, err := json.Marshal(o)
	if err == nil {
		tx.Put(key+ownerSuffix, value, expiry)
	}
	return err
}
