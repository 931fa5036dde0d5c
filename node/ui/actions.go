package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

const (
	actionTimeout  = 20 * time.Second
	maxActionBytes = 16 << 10

	// A bulk action names each of its tasks or runs, and takes a commit for each part of them.
	bulkTimeout  = 10 * time.Minute
	maxBulkBytes = 16 << 20
)

// An action changes the cluster and returns a sentence that says what it did. The sentence goes to
// the event list, which every visitor can read, so it must contain no values.
type action func(d *dashboard, ctx context.Context, a arguments) (string, error)

// actions are served at _clatter/action/NAME.
var actions = map[string]action{
	"raft.transfer":     (*dashboard).transferRaft,
	"raft.promote":      (*dashboard).promote,
	"raft.demote":       (*dashboard).demote,
	"raft.remove":       (*dashboard).remove,
	"lock.revoke":       (*dashboard).revokeLock,
	"election.transfer": (*dashboard).transferElection,
	"session.close":     (*dashboard).closeSession,
	"queue.pause":       (*dashboard).pauseQueue,
	"queue.resume":      (*dashboard).resumeQueue,
	"queue.delete":      (*dashboard).deleteQueue,
	"queue.override":    (*dashboard).overrideQueue,
	"queue.reset":       (*dashboard).resetQueue,
	"fairkey.pause":     (*dashboard).pauseFairKey,
	"fairkey.resume":    (*dashboard).resumeFairKey,
	"schedule.remove":   (*dashboard).removeSchedule,
	"schedule.pause":    (*dashboard).pauseSchedule,
	"schedule.resume":   (*dashboard).resumeSchedule,
	"schedule.run":      (*dashboard).runSchedule,
	"group.close":       (*dashboard).closeGroup,
	"task.run":          (*dashboard).runTask,
	"task.cancel":       (*dashboard).cancelTask,
	"task.redrive":      (*dashboard).redriveTask,
	"tasks.run":         (*dashboard).runTasks,
	"tasks.cancel":      (*dashboard).cancelTasks,
	"tasks.redrive":     (*dashboard).redriveTasks,
	"tasks.delete":      (*dashboard).deleteTasks,
	"saga.redrive":      (*dashboard).redriveSaga,
	"saga.abort":        (*dashboard).abortSaga,
	"saga.undo":         (*dashboard).forceSagaUndo,
	"saga.skip":         (*dashboard).skipSagaStep,
	"saga.signal":       (*dashboard).signalSaga,
	"runs.redrive":      (*dashboard).redriveSagaRuns,
	"shard.move":        (*dashboard).moveShard,
	"shard.pin":         (*dashboard).pinShard,
	"shard.unpin":       (*dashboard).unpinShard,
	"shards.drain":      (*dashboard).drainShards,
	"shards.undrain":    (*dashboard).undrainShards,
	"counter.add":       (*dashboard).addToCounter,
	"counter.set":       (*dashboard).setCounter,
	"counter.delete":    (*dashboard).deleteCounter,
	"limiter.set":       (*dashboard).setLimiter,
	"limiter.reset":     (*dashboard).resetLimiterKey,
	"limiter.delete":    (*dashboard).deleteLimiter,
	"key.delete":        (*dashboard).deleteKey,
}

func isBulk(action string) bool {
	return strings.HasPrefix(action, "tasks.") || strings.HasPrefix(action, "runs.")
}

// arguments is the body of an action. Each action uses some of the fields.
type arguments struct {
	Name   string `json:"name"` // of the lock, election, queue, saga, counter or limiter
	ID     string `json:"id"`   // of the session, task, schedule, run or key
	Node   string `json:"node"`
	Rev    string `json:"rev"`
	Amount string `json:"amount"`
	Reason string `json:"reason"`
	Step   string `json:"step"` // of a saga
	Undo   bool   `json:"undo"` // the step's Undo is meant
	Signal string `json:"signal"`

	// What the user saw, so that the action hits nothing else.
	Holds []string      `json:"holds"` // see lockRow
	Runs  []string      `json:"runs"`
	Tasks taskSelection `json:"tasks"`

	inspect.Limits
}

func (a arguments) reason() string { return cmp.Or(a.Reason, "requested in the dashboard") }

func (d *dashboard) serveAction(w http.ResponseWriter, r *http.Request, name string) {
	do, ok := actions[name]
	if !ok {
		writeError(w, fmt.Errorf("action %s: %w", display.Quote(name), errNotFound))
		return
	}
	timeout, maxBytes := actionTimeout, int64(maxActionBytes)
	if isBulk(name) {
		timeout, maxBytes = bulkTimeout, maxBulkBytes
	}
	args, err := d.admitAction(w, r, maxBytes)
	if err != nil {
		writeError(w, err)
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	message, err := do(d, ctx, args)
	log := d.actionLog(r, name)
	if err != nil {
		log.WarnContext(r.Context(), "dashboard action failed", "err", display.Error(err))
		writeError(w, err)
		return
	}
	log.InfoContext(r.Context(), "dashboard action", "result", display.Text(message))
	d.recorder.events.add("action", levelInfo, "%s", message)
	writeJSON(w, http.StatusOK, map[string]string{"message": message})
}

// admitAction checks which page has sent a request, and reads its arguments.
func (d *dashboard) admitAction(w http.ResponseWriter, r *http.Request, maxBytes int64) (args arguments, err error) {
	if err := d.checkOrigin(w, r); err != nil {
		return args, err
	}
	// Another site cannot send this type without a preflight, even in a browser that omits Origin.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return args, fmt.Errorf("%w: an action needs Content-Type: application/json", errForbidden)
	}
	timed, stop := ingress.Body(w, r)
	defer stop()
	body := json.NewDecoder(http.MaxBytesReader(w, timed, maxBytes))
	body.DisallowUnknownFields()
	if err := body.Decode(&args); err != nil {
		return args, fmt.Errorf("%w: the body of the action: %v", consensus.ErrInvalid, err)
	}
	if args.Tasks.hasTexts() {
		args.Tasks.readValues = d.authorize(r, ReadValues) == nil
	}
	return args, nil
}
