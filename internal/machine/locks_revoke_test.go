package machine

import (
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// namedHolds reads holds=SESSION/SEQ,... of a revocation in a script.
func (s *script) namedHolds(a args) (holds []command.HoldRef) {
	for text := range strings.FieldsFuncSeq(a.option("holds", ""), func(r rune) bool { return r == ',' }) {
		who, seq, _ := strings.Cut(text, "/")
		holds = append(holds, command.HoldRef{Session: s.sessions[who], Seq: a.number(seq)})
	}
	return holds
}
