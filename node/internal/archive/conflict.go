package archive

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/forming"
)

var errConflict = errors.New("another cluster of the same name owns the backup store")

// What it risks that another cluster owns the folder. Status.Conflict ends with one of these.
const (
	RiskOutdated = "the store has the newer state if that cluster has continued this one and was used, and each may have writes that the other lacks"
	RiskInMemory = "this cluster saves no backups, an outage of the store can pause it, and a restart of all its nodes would restore the other cluster's state"
	riskUnsaved  = "this cluster saves no backups"
)

// conflictError is errConflict with its risk and advice.
type conflictError struct{ files, risk string }

func (e *conflictError) Unwrap() error { return errConflict }

func (e *conflictError) Error() string {
	advice := "keep the nodes running, and give each cluster its own Cluster name or store; " +
		"if the other one is gone for good and its state is unwanted, move its files away"
	if e.risk == RiskOutdated {
		advice = "keep all files and directories, and run 'clatter doctor'"
	}
	return fmt.Sprintf("%v (%s): %s; %s", errConflict, e.files, e.risk, advice)
}

func (a *Archiver) conflictWith(rival owner, self forming.Standing) *conflictError {
	e := &conflictError{files: a.folder.path(rival.String()), risk: RiskInMemory}
	if self.Durable {
		e.risk = riskUnsaved
	}
	return e
}
