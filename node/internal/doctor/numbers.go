package doctor

import "github.com/clatter-go/clatter/internal/command"

func (e *examination) checkNumbers() {
	if e.revision >= command.FloatLimit {
		e.report(Note, "large_numbers",
			"Store them as 64-bit integers, and send them as strings in JSON. They cannot be lowered, because fences rely on them.",
			"The tokens, IDs and revisions of this cluster exceed 2^53, because it or a backup that it has restored began "+
				"before cluster version 10. A reader that has only floating-point numbers, such as JavaScript, rounds them.")
	}
}
