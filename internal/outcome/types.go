package outcome

import (
	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/outcome/base"
	"github.com/clatter-go/clatter/internal/seam/hidden"
)

// NewDamagedError returns an error that wraps cause and has its text.
func NewDamagedError(file string, offset int64, reason string, cause error) *consensus.DamagedError {
	e := &consensus.DamagedError{File: file, Offset: offset, Reason: reason}
	*hidden.Of(e) = cause
	return e
}

// DescribeBlockers lists the first ten blockers with their reasons.
func DescribeBlockers(blockers []consensus.Blocker) string {
	return base.DescribeBlockers(len(blockers), func(i int) (string, string) { return blockers[i].Node, blockers[i].Reason })
}
