package bft

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
)

// Each of these is matched by the error type of the same name.
var (
	ErrCharter     = errors.New("invalid charter")
	ErrKey         = errors.New("invalid key")
	ErrCertificate = errors.New("invalid certificate")
	ErrAmendment   = errors.New("invalid amendment")
	ErrDenied      = errors.New("permission denied")
)

// CharterError says what is wrong with a charter.
type CharterError struct {
	Line   int // of the file, or 0
	Reason string
}

// Error names the line, if there is one, and the reason.
func (e *CharterError) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("%v: line %d: %s", ErrCharter, e.Line, e.Reason)
	}
	return fmt.Sprintf("%v: %s", ErrCharter, e.Reason)
}

// Is reports whether target is [ErrCharter].
func (e *CharterError) Is(target error) bool { return target == ErrCharter }

func charterError(format string, args ...any) *CharterError {
	return &CharterError{Reason: fmt.Sprintf(format, args...)}
}

// KeyError says what is wrong with a key. It never quotes a private key.
type KeyError struct{ Reason string }

// Error gives the reason.
func (e *KeyError) Error() string { return fmt.Sprintf("%v: %s", ErrKey, e.Reason) }

// Is reports whether target is [ErrKey].
func (e *KeyError) Is(target error) bool { return target == ErrKey }

// CertificateError says why a certificate proves nothing.
type CertificateError struct{ Reason string }

// Error gives the reason.
func (e *CertificateError) Error() string { return fmt.Sprintf("%v: %s", ErrCertificate, e.Reason) }

// Is reports whether target is [ErrCertificate].
func (e *CertificateError) Is(target error) bool { return target == ErrCertificate }

// AmendmentError says why a charter cannot follow the current one.
type AmendmentError struct{ Reason string }

// Error gives the reason.
func (e *AmendmentError) Error() string { return fmt.Sprintf("%v: %s", ErrAmendment, e.Reason) }

// Is reports whether target is [ErrAmendment].
func (e *AmendmentError) Is(target error) bool { return target == ErrAmendment }

// DeniedError reports a call that the charter does not permit, or that Byzantine mode does not
// offer. The call has changed nothing.
type DeniedError struct {
	Member string
	Reason string
}

// Error names the member and the reason.
func (e *DeniedError) Error() string {
	return fmt.Sprintf("%v to member %s: %s", ErrDenied, display.Quote(e.Member), display.Text(e.Reason))
}

// Is reports whether target is [ErrDenied].
func (e *DeniedError) Is(target error) bool { return target == ErrDenied }
