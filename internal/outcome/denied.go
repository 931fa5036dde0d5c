package outcome

import (
	"errors"
	"strconv"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome/base"
)

// DeniedText returns the refusal as it travels, which is as text.
func DeniedText(e *consensus.DeniedError) string {
	return (*base.Denial)(e).Text(strconv.Quote, func(s string) string { return s })
}

// ParseDenied reads what DeniedText wrote, as far as it has arrived. It returns nil for any other text.
func ParseDenied(s string) *consensus.DeniedError {
	return (*consensus.DeniedError)(base.ParseDenial(s))
}

// deniedMark in Result.N tells a refusal from the state machine's Invalid, whose N is 0.
const deniedMark = 403

// DeniedResult returns the refusal as the answer to a command or a query.
func DeniedResult(e *consensus.DeniedError) command.Result {
	return command.Result{Code: command.Invalid, N: deniedMark, Body: []byte(DeniedText(e))}
}

// DeniedIn returns the refusal that r carries, or nil.
func DeniedIn(r *command.Result) *consensus.DeniedError {
	if r.Code != command.Invalid || r.N != deniedMark {
		return nil
	}
	return ParseDenied(string(r.Body))
}

// AfterEffect returns the error of a step that follows one with an effect. A denial keeps only its text, because
// ErrDenied promises that the whole call has done nothing.
func AfterEffect(err error) error {
	if errors.Is(err, consensus.ErrDenied) {
		return errors.New(err.Error())
	}
	return err
}
