package deathlog

import (
	"strings"
	"unicode"
)

// sagaPrefix is saga.Prefix, which this package cannot import.
const sagaPrefix = "clatter.saga/"

// nextStep returns the advice of a line.
func (l *line) nextStep() string {
	repair, ofSaga := SagaAdvice(l.first.Queue)
	switch {
	case ofSaga && l.limit != "":
		return "raise the limit with Admin.SetLimit, or " + repair
	case ofSaga:
		return repair
	case l.limit != "":
		return l.advice
	}
	return "fix the cause, then call Queue.Redrive or submit the task again"
}

// SagaAdvice says how to repair the runs behind the dead tasks of a saga's queue, where a redrive of the tasks
// continues no stuck run. The text ends with a shell command. ok is false for any other queue.
func SagaAdvice(queue string) (advice string, ok bool) {
	name, ok := strings.CutPrefix(queue, sagaPrefix)
	if !ok {
		return "", false
	}
	if strings.ContainsFunc(name, needsEscape) {
		return "fix the cause, then redrive the stuck runs with the command that this prints: clatter doctor", true
	}

	arg := name
	if strings.ContainsFunc(name, needsQuotes) {
		arg = "'" + name + "'" // a log handler would escape double quotes
	}
	if strings.HasPrefix(name, "-") {
		arg = "-- " + arg
	}
	return "fix the cause, then continue the stuck runs with: clatter sagas redrive --all " + arg, true
}

// needsEscape reports whether a command with r in single quotes would mean something else when it is pasted from a log.
func needsEscape(r rune) bool {
	return strings.ContainsRune(`'"\`, r) || !unicode.IsPrint(r) || r == unicode.ReplacementChar
}

func needsQuotes(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_./:-", r)
}
