package wire

import (
	"bytes"
	"strings"
)

// A task whose result could not be stored has the reason in its place, as a text form of the kind "DROP".
const (
	droppedText = "DROP"

	maxDroppedReason = 1024 // bytes
)

// DroppedResult returns what stands for a result that was dropped. It shortens a long reason.
func DroppedResult(reason string) []byte {
	reason = strings.ToValidUTF8(reason[:min(len(reason), maxDroppedReason)], "")
	return textForm(droppedText, []byte(reason))
}

// WhyDropped returns the reason in a [DroppedResult]. It reports false for any other value.
func WhyDropped(b []byte) (reason string, dropped bool) {
	if len(b) < textHead || string(b[textHead-len(droppedText):textHead]) != droppedText {
		return "", false
	}
	if !bytes.Equal(b, textForm(droppedText, b[textHead:])) {
		return "", false
	}
	return string(b[textHead:]), true
}
