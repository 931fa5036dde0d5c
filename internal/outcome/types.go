package outcome

import (
	public "github.com/clatter-go/clatter/consensus/outcome"
	"github.com/clatter-go/clatter/internal/outcome/base"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// The error types are declared in a public package, so that the reference shows their fields and methods.
type (
	UnknownError   = public.UnknownError
	CompactedError = public.CompactedError
	StaleError     = public.StaleError
	SeatError      = public.SeatError
	DamagedError   = public.DamagedError
	DeniedError    = public.DeniedError
	VersionError   = public.VersionError
	Blocker        = public.Blocker
)

// The sentinels that those types match. Package consensus documents them.
var (
	ErrUnknown     = base.ErrUnknown
	ErrOutcomeLost = base.ErrOutcomeLost
	ErrStale       = base.ErrStale
	ErrCompacted   = base.ErrCompacted
	ErrVersion     = base.ErrVersion
	ErrDenied      = base.ErrDenied
)

// AnyAge is the MaxAge of a read that may be arbitrarily old.
const AnyAge = base.AnyAge

// NewDamagedError returns an error that wraps cause and has its text.
func NewDamagedError(file string, offset int64, reason string, cause error) *DamagedError {
	e := &DamagedError{File: file, Offset: offset, Reason: reason}
	*hidden.Of(e) = cause
	return e
}

// DescribeBlockers lists the first ten blockers with their reasons.
func DescribeBlockers(blockers []Blocker) string {
	return base.DescribeBlockers(len(blockers), func(i int) (string, string) { return blockers[i].Node, blockers[i].Reason })
}
