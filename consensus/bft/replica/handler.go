package replica

import (
	"fmt"
	"io"
	"net/http"
)

// Handler serves these routes, without authentication:
//
//	/livez    200 until the replica stops. Also without a quorum, which a restart does not cure.
//	/readyz   200 while [Status.Problem] is empty, and otherwise 503 with that text.
//	/metrics  the status in Prometheus's text format.
func (r *Replica) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		select {
		case <-r.Done():
			answerProbe(w, r.Status().Problem)
		default:
			answerProbe(w, "")
		}
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { answerProbe(w, r.Status().Problem) })
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		writeMetrics(w, r.Status())
	})
	return mux
}

func answerProbe(w http.ResponseWriter, problem string) {
	if problem != "" {
		http.Error(w, problem, http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

func writeMetrics(w io.Writer, s Status) {
	flag := map[bool]uint64{true: 1}
	for _, m := range []struct {
		name, kind, help string
		value            uint64
	}{
		{"ready", "gauge", "1 if the replica can serve requests.", flag[s.Problem == ""]},
		{"stalled", "gauge", "1 if a block is overdue.", flag[s.Stalled]},
		{"height", "gauge", "Height of the last applied block.", s.Height},
		{"checkpoint_height", "gauge", "Height of the last checkpoint.", s.Checkpoint},
		{"last_block_timestamp_seconds", "gauge", "When the last block was applied, or 0 if none was since the start.", uint64(max(0, s.LastBlock.Unix()))},
		{"behind_blocks", "gauge", "Blocks that the other replicas are ahead.", s.Behind},
		{"round", "gauge", "Rounds that have failed since the last block.", uint64(s.Round)},
		{"pending_batches", "gauge", "Batches of requests that wait for a block.", uint64(s.Pending)},
		{"view_changes_total", "counter", "Rounds that ended without a block.", s.ViewChanges},
		{"transfers_total", "counter", "Checkpoints fetched from other replicas.", s.Transfers},
		{"replicas", "gauge", "Replicas in the charter.", uint64(len(s.Charter.Replicas))},
		{"peers", "gauge", "Other replicas that are connected.", uint64(len(s.Peers))},
		{"diverged_peers", "gauge", "Connected replicas that claim another state.", uint64(len(s.Diverged))},
		{"liars", "gauge", "Replicas that are proven to have voted twice.", uint64(len(s.Liars))},
		{"clients", "gauge", "Connected clients.", uint64(s.Clients)},
		{"charter_version", "gauge", "Version of the charter in force.", s.Charter.Version},
		{"rules", "gauge", "Version of the rules in force.", s.Rules},
		{"build_rules", "gauge", "Newest rules that this build has.", s.BuildRules},
	} {
		_, _ = fmt.Fprintf(w, "# HELP %[1]s %[2]s\n# TYPE %[1]s %[3]s\n%[1]s %[4]d\n", "clatter_bft_"+m.name, m.help, m.kind, m.value)
	}
}
