package fairkeys

import "github.com/clatter-go/clatter/internal/machine/internal/taskstore"

// A key that is paused without an end waits for a person, who may need its dead letters to close a gap. So their
// retention does not end meanwhile. The other keys are in a heap by the age of their oldest dead letter.

// byOldestLetter orders the accounts in Keys.expiring.
type byOldestLetter struct{ *Account }

func (c byOldestLetter) Less(o byOldestLetter) bool {
	if c.oldestDeath != o.oldestDeath {
		return c.oldestDeath < o.oldestDeath
	}
	return c.Key < o.Key
}

func (c byOldestLetter) SetIndex(i int) { c.expiringAt = int32(i) }

// OldestLetter returns the key's oldest dead letter, or 0.
func (c *Account) OldestLetter() taskstore.Ref { return c.held[Letters].tasks.First }

// SetOldestDeath follows a change of OldestLetter, whose retention counts from at.
func (c *Account) SetOldestDeath(at uint64) {
	c.oldestDeath = at
	if c.expires {
		c.keys.expiring.Fix(int(c.expiringAt))
	}
	c.fileLetters()
}

// fileLetters adds the key to Keys.expiring or removes it, and reports whether that was necessary.
func (c *Account) fileLetters() (changed bool) {
	expires := c.OldestLetter() != 0 && (c.throttle == nil || c.throttle.paused != Never)
	if expires == c.expires {
		return false
	}

	c.expires = expires
	if expires {
		c.keys.expiring.Push(byOldestLetter{c})
	} else {
		c.keys.expiring.Remove(int(c.expiringAt))
	}
	return true
}

// OldestExpiring returns the oldest dead letter of the keys that are not paused without an end, or 0.
func (all *Keys) OldestExpiring() (letter taskstore.Ref, at uint64) {
	if len(all.expiring) == 0 {
		return 0, 0
	}
	return all.expiring[0].OldestLetter(), all.expiring[0].oldestDeath
}
