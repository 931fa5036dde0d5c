package doctor

import (
	"fmt"
	"strings"
)

// CommandAdvice turns the library's advice to call a function into the command that does the same.
var CommandAdvice = strings.NewReplacer(
	"call Admin.Remove", "remove it as 'clatter voters remove --help' describes",
	"call Admin.Finalize", "run 'clatter version finalize'",
	"with Admin.SetLimit", "as 'clatter limits set --help' describes",
	"see node.Recover", "see 'clatter recover --help'",
	"(call Decommission on it, or stop it first)", "(stop it first)",
	"ready: no quorum", "no quorum",
)

// namesAre returns "a is" or "a, b are".
func namesAre(names []string) string {
	if len(names) == 1 {
		return names[0] + " is"
	}
	return someNames(names) + " are"
}

func someNames(names []string) string {
	if len(names) > maxRepeats {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxRepeats], ", "), len(names)-maxRepeats)
	}
	return strings.Join(names, ", ")
}

// WaitReason is the error of a node's Ready without the timeout that ended it.
func WaitReason(notReady string) string {
	reason := strings.TrimPrefix(strings.TrimSuffix(notReady, ": context deadline exceeded"), "ready: ")
	if inner, ok := strings.CutPrefix(reason, "no quorum ("); ok {
		return strings.TrimSuffix(inner, ")")
	}
	return reason
}
