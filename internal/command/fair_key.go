package command

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
)

// PerKeySettings are the limits of each fair key that version 9 adds to [QueueSettings].
type PerKeySettings struct {
	MaxReady uint64 // as QueueSettings.MaxReady; 0 is no limit

	// The rate, as in QueueSettings, but in real time.
	Every, Burst, Starts, Per uint64
}

// Fields codes the settings.
func (m *PerKeySettings) Fields(k *codec.Coder) {
	k.Uint64(&m.MaxReady)
	k.Uint64(&m.Every)
	k.Uint64(&m.Burst)
	k.Uint64(&m.Starts)
	k.Uint64(&m.Per)
}

// KeyOverridable are the settings that one fair key can have of its own.
const KeyOverridable = SetMaxPerKey | SetPerKey

// KeyOverride is the limits that one fair key has in place of those of its queue.
type KeyOverride struct {
	Set        Setting // some of KeyOverridable; a 0 among them lifts a limit
	MaxRunning uint64
	PerKeySettings
}

// Fields codes the override.
func (m *KeyOverride) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&m.Set))
	k.Uint64(&m.MaxRunning)
	m.PerKeySettings.Fields(k)
}

// KeyAction is what a [ControlKey] does.
type KeyAction uint8

// The actions; stored in logs.
const (
	KeyActionOverride KeyAction = 1
	KeyActionPause    KeyAction = 2
	KeyActionResume   KeyAction = 3
	KeyActionDelete   KeyAction = 4
)

// Indefinitely is the length in ns from which a pause has no end. It is about 146 years, so that the longest
// duration of any language reaches it.
const Indefinitely = 1 << 62

// ControlKey changes one fair key of a queue. If it [ControlKey.Stores] something, it creates the queue.
// Otherwise N of the answer is [NoSuchQueue] if there is none.
//
// One KeyActionDelete forgets a part of the key's tasks, and its answer's Body is a [KeyDeletion].
type ControlKey struct {
	Queue, Key string
	Action     KeyAction

	Override KeyOverride // replaces the earlier one; without Set it removes that
	For      uint64      // ns of real time of a pause, which never shortens an earlier one
	UpTo     TaskID      // of a deletion: 0 in its first part, and then KeyDeletion.UpTo
}

// Fields codes the command.
func (m *ControlKey) Fields(k *codec.Coder) {
	k.String(&m.Queue)
	k.String(&m.Key)
	k.Uint8((*uint8)(&m.Action))
	k.Element(&m.Override)
	k.Uint64(&m.For)
	k.Uint64((*uint64)(&m.UpTo))
}

// Stores reports whether the command may add a record.
func (m *ControlKey) Stores() bool {
	return m.Action == KeyActionPause || (m.Action == KeyActionOverride && m.Override.Set != 0)
}

// Problem says what is wrong with the command, whatever the state is.
func (m *ControlKey) Problem() string {
	switch why := NameProblem(m.Queue); {
	case why != "":
		return "queue " + why
	case m.Key == "" || len(m.Key) > MaxOrderKey:
		return fmt.Sprintf("a fair key has 1 to %d bytes", MaxOrderKey)
	case m.Action < KeyActionOverride || m.Action > KeyActionDelete:
		return fmt.Sprintf("action %d is not known", m.Action)
	case m.Override.Set&^KeyOverridable != 0:
		return "only the rate, the concurrency and the cap of a key can be overridden"
	}
	return ""
}

// KeyDeletion says how far the deletion of a fair key has come. It is complete if nothing is left or stopping.
type KeyDeletion struct {
	UpTo     TaskID // later tasks are not deleted, so that the deletion ends however fast they arrive; 0 if not fixed yet
	Left     bool   // the next part can go on at once
	Stopping uint64 // cancelled tasks whose handlers have not returned
}

// Fields codes the answer.
func (m *KeyDeletion) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&m.UpTo))
	k.Bool(&m.Left)
	k.Uint64(&m.Stopping)
}

// FairKeyStats describes one fair key.
type FairKeyStats struct {
	Key                      string
	Unstarted, Running, Dead uint64
	PausedUntil              int64 // Unix ns; 0 if it is not paused, and the maximum if indefinitely
	Override                 KeyOverride
	Full                     bool // its cap or one of its shares refuses new tasks
}

// Fields codes the statistics.
func (m *FairKeyStats) Fields(k *codec.Coder) {
	k.String(&m.Key)
	k.Uint64(&m.Unstarted)
	k.Uint64(&m.Running)
	k.Uint64(&m.Dead)
	k.Int64(&m.PausedUntil)
	k.Element(&m.Override)
	k.Bool(&m.Full)
}

// MaxListedKeys is the most keys in a [FairKeyList].
const MaxListedKeys = 100

// FairKeyList is the keys of a queue that have the most unfinished and dead tasks, the largest first.
type FairKeyList struct {
	Keys  []FairKeyStats
	Total uint64 // keys that have such tasks, a pause or an override
}

// Fields codes the list.
func (m *FairKeyList) Fields(k *codec.Coder) {
	codec.List(k, &m.Keys)
	k.Uint64(&m.Total)
}

// These begin the texts of refusals for the number and for the bytes of the tasks of one fair key.
const (
	KeyFullText  = "tasks of fair key "
	KeyBytesText = "bytes of the tasks "
)
