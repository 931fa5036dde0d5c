package service

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// record is the value of an instance's key, as JSON. Readers ignore fields that they do not know.
type record struct {
	Instance
	Boot uint64 `json:"boot,string"` // of the node when it registered
	// Lingers says that the owner deletes the key before it closes its session, so an expiry is unintended.
	Lingers bool `json:"lingers,omitempty"`
}

const (
	maxReason  = 240 // bytes; at most twice as many in JSON
	reasonRoom = 512
)

// shortReason makes one short line of a check's error.
func shortReason(text string) string {
	if text = display.Text(text); len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason-3], "") + "..."
	}
	return text
}

func (r *record) encode() string { return encodeJSON(r) }

// compactRecord is an unhealthy record that leaves out the field "healthy".
type compactRecord struct {
	record
	Healthy bool `json:"healthy,omitempty"`
}

// encodeCompact returns an unhealthy record in exactly the size of its healthy form, so that neither
// needs new capacity. The first 18 bytes of the Reason take the place of two other fields.
func (r *record) encodeCompact() string {
	healthy, short := *r, compactRecord{record: *r}
	healthy.Healthy, healthy.Reason, short.Lingers = true, "", false
	size := len(healthy.encode())
	for {
		value := encodeJSON(&short)
		if len(value) <= size {
			return value + strings.Repeat(" ", size-len(value))
		}
		short.Reason = strings.ToValidUTF8(short.Reason[:min(len(short.Reason)-1, 18)], "")
	}
}

func encodeJSON[R record | compactRecord](r *R) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(r) // strings and numbers always encode
	return strings.TrimSuffix(b.String(), "\n")
}

// decodeRecord reads the value of key. Any member can write there, so it is validated as at Register.
func decodeRecord(key string, value []byte) (r record, err error) {
	if len(value) > MaxRecord {
		return r, fmt.Errorf("the record has %d bytes, and the limit is %d", len(value), MaxRecord)
	}
	if err := json.Unmarshal(value, &r); err != nil {
		return r, display.Error(err)
	}
	if err := r.normalize(""); err != nil {
		return r, err
	}
	if r.key() != key {
		return r, fmt.Errorf("the record belongs under the key %s", display.Quote(r.key()))
	}
	r.Reason = display.Text(r.Reason)
	return r, nil
}
