// Package operator is what the command line needs from package node beyond its public API: a node
// that is not a member, a call that asks a node about itself, and the progress of a restore.
package operator

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/membership"
)

// ObserveFunc takes the place of membership.Start, and returns a List of membership.Observe. It is a
// function so that only programs that observe contain the code for it.
type ObserveFunc func(context.Context, membership.Config) (*membership.List, error)

type observerKey struct{}

// WithObserver makes node.Start start a client that the members do not know of. Its configuration
// must have NonVoter and no Dir, and it must not run workers or use volatile queues.
func WithObserver(ctx context.Context, observe ObserveFunc) context.Context {
	return context.WithValue(ctx, observerKey{}, observe)
}

// Observer returns the function of WithObserver, or nil.
func Observer(ctx context.Context) ObserveFunc {
	observe, _ := ctx.Value(observerKey{}).(ObserveFunc)
	return observe
}

// MethodStatus is answered with a JSON object: node.Status under "raft", and the fields of
// [Details]. The first release does not have it.
const MethodStatus = "node/status"

// CheckReady, as the request, has the node fill in Details.NotReady, which may take ReadyWait, or
// twice as long under scheduling delay.
const (
	CheckReady = "ready"
	ReadyWait  = 900 * time.Millisecond
)

// The values of Details.Policy that are no digest.
const (
	PolicyNone = "none"     // Authorize is not set
	PolicyFunc = "function" // it is a node.AuthorizeFunc
)

// Details is what a node knows beside its Status.
type Details struct {
	Time      time.Time `json:"time"` // by its wall clock
	Pace      string    `json:"pace"`
	Err       string    `json:"err,omitempty"`       // Status.Err
	NotReady  string    `json:"not_ready,omitempty"` // the error of Ready
	Strangers []string  `json:"strangers,omitempty"` // nodes of another cluster with the same name and secret

	DirLost string `json:"dir_lost,omitempty"` // as in node.Report

	// Policy is PolicyNone, PolicyFunc or a digest of the policy in force. The first two releases leave it out.
	Policy string `json:"policy,omitempty"`

	// BadFiles says why the "policy" or "services" file is not in force.
	BadFiles map[string]string `json:"bad_files,omitempty"`

	API []APIProblem `json:"api,omitempty"`

	Attempts []Attempts `json:"attempts,omitempty"` // only with CheckReady
}

type progressKey struct{}

// WithProgress has Admin.Restore call report with the bytes that the cluster has accepted.
func WithProgress(ctx context.Context, report func(done, total int64)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// Progress calls the function of WithProgress, if ctx has one.
func Progress(ctx context.Context, done, total int64) {
	if report, ok := ctx.Value(progressKey{}).(func(done, total int64)); ok {
		report(done, total)
	}
}
