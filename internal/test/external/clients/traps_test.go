package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// exchange is a request to a scripted agent, which gives answers that a real one gives rarely.
type exchange struct {
	w      http.ResponseWriter
	r      *http.Request
	method string

	Session, RequestID, AfterRevision string
	WaitMs                            int
	Reservation                       string
	Overloaded                        bool
	Finish                            *struct{}
}

// scriptedAgents returns the URLs of two agents that share a script. They take a finish only in FinishTask.
func scriptedAgents(t *testing.T, script func(exchange)) (urls []string) {
	for range 2 {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			x := exchange{w: w, r: r, method: path.Base(r.URL.Path)}
			if body, err := io.ReadAll(r.Body); err == nil && json.Unmarshal(body, &x) == nil { // or the client was killed
				assert.Equal(t, "Bearer "+token, r.Header.Get("Authorization"))
				if x.Finish != nil {
					x.refuse("caller-limit")
					return
				}
				script(x)
			}
		}))
		t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}
	return urls
}

func (x exchange) answer(format string, args ...any) {
	_, _ = fmt.Fprintf(x.w, format+"\n", args...) // it fails if the client has gone
	_ = http.NewResponseController(x.w).Flush()
}

func (x exchange) refuse(reason string) {
	x.w.Header().Set("Clatter-Reason", reason)
	x.w.Header().Set("Clatter-Outcome", "not-applied")
	x.w.WriteHeader(http.StatusBadRequest)
	x.answer(`{"message":"scripted"}`)
}

func (x exchange) disconnect() { panic(http.ErrAbortHandler) }

const (
	opened  = `{"session":"%d","ttlMs":600000}`
	granted = `{"hold":"h","token":"%s","validForMs":%d}`
	renewed = `{"validForMs":%d,"holds":[],"closing":false}`
)

func TestTheDeadlineCountsFromBeforeTheRequestAndIsRenewedAfterALongWait(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var sessions atomic.Int32
		var renewedOnce sync.Map
		_, next := l.probe(t, "lock", "report", longTTL, scriptedAgents(t, func(x exchange) {
			// In the first two sessions, the grant or the renewal promises only the time that it has taken.
			switch {
			case x.method == "OpenSession":
				x.answer(opened, sessions.Add(1))
			case x.method == "CloseSession":
				x.answer("{}")
			case x.method == "Lock" && x.Session == "1":
				pause(x.r.Context(), time.Second)
				x.answer(granted, "1", 1000)
			case x.Session == "1":
				x.disconnect()
			case x.method == "Lock" && x.Session == "2":
				x.answer(granted, "2", 0)
			case x.Session == "2":
				pause(x.r.Context(), time.Second)
				x.answer(renewed, 1000)
			case x.method == "Lock":
				x.answer(granted, "18446744073709551615", 0)
			default:
				if _, again := renewedOnce.LoadOrStore(x.Session, true); again {
					x.disconnect()
				}
				x.answer(renewed, 1500)
			}
		}))
		require.Equal(t, "has 18446744073709551615", next())
		require.Equal(t, "stops expired invalid", next())
		require.Equal(t, "stopped", next(), "lock reports that the lock did not last")
	})
}

func TestAWaitForALockOutlastsTheTimeoutOfOtherCalls(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var waits atomic.Int32
		_, next := l.probe(t, "lock", "report", longTTL, scriptedAgents(t, func(x exchange) {
			switch x.method {
			case "OpenSession":
				x.answer(opened, 1)
			case "Lock":
				if waits.Add(1) == 1 {
					pause(x.r.Context(), 17*time.Second)
				}
				x.answer(granted, "1", 600000)
			default:
				x.answer(renewed, 600000)
			}
		}))
		require.Equal(t, "has 1", next())
		require.EqualValues(t, 1, waits.Load(), "a second request would start at the end of the line")
	})
}

func TestAWaitEndsWhenItsAgentStopsAnsweringRenewals(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var frozen atomic.Value // the address of the first agent that opens a session
		_, next := l.probe(t, "lock", "report", longTTL, scriptedAgents(t, func(x exchange) {
			switch {
			case frozen.CompareAndSwap(nil, x.r.Host):
				x.answer(`{"session":"1","ttlMs":1000}`)
			case frozen.Load() == x.r.Host:
				<-x.r.Context().Done()
			case x.method == "OpenSession":
				x.answer(opened, 2)
			default:
				x.answer(granted, "2", 600000)
			}
		}))
		require.Equal(t, "has 2", next())
	})
}

func TestARepeatKeepsItsRequestIDAndItsUnknownOutcome(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		seen := make(chan exchange, 100)
		_, next := l.probe(t, "submit", "jobs", longTTL, scriptedAgents(t, func(x exchange) {
			switch seen <- x; len(seen) {
			case 1:
				x.disconnect()
			case 2:
				x.refuse("no-quorum")
			case 3:
				http.Error(x.w, "<h1>Bad Gateway</h1>", http.StatusBadGateway)
			default:
				x.refuse("denied")
			}
		}), "PROBE_PAYLOAD=1")
		require.Equal(t, "fails denied unknown", next())
		require.Len(t, seen, 4)
		previous := <-seen
		require.NotEmpty(t, previous.RequestID)
		for range 3 {
			x := <-seen
			require.Equal(t, previous.RequestID, x.RequestID)
			require.NotEqual(t, previous.r.Host, x.r.Host, "it tries the other agent")
			previous = x
		}
	})
}

func TestAWatchReportsWholeTransactionsThroughSilenceAndCompaction(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var fresh atomic.Int32
		_, next := l.probe(t, "watch", "", longTTL, scriptedAgents(t, func(x exchange) {
			change := func(kind, key string, revision int, last bool) {
				x.answer(`{"kind":%q,"entry":{"key":%q,"value":"dg=="},"revision":"%d","last":%t}`, kind, key, revision, last)
			}
			const synced = `{"kind":"SYNCED","revision":"%d","last":false}`
			switch x.AfterRevision {
			case "":
				switch fresh.Add(1) {
				case 1:
					change("INIT", "gone", 0, false)
					x.disconnect()
				case 2:
					change("INIT", "a", 0, false)
					change("INIT", "b", 0, false)
					x.answer(synced, 5)
					change("PUT", "c", 6, false)
				default:
					change("INIT", "c", 0, false)
					x.answer(synced, 20)
				}
				<-x.r.Context().Done()
			case "5":
				change("PUT", "c", 6, false)
				change("DELETE", "a", 7, true)
				x.answer(synced, 9)
				x.answer(`{"error":{"reason":"closing","message":"scripted"}}`)
			case "9":
				x.refuse("compacted")
			default:
				x.refuse("invalid")
			}
		}))
		require.JSONEq(t, `{"a":"v","b":"v"}`, next())
		require.JSONEq(t, `{"c":"v","a":null}`, next())
		require.JSONEq(t, `{"b":null,"c":"v"}`, next())
	})
}

func TestALeaderWaitsForRoomInAFullCluster(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var opens atomic.Int32
		_, next := l.probe(t, "lead", "report", longTTL, scriptedAgents(t, func(x exchange) {
			switch {
			case x.method == "OpenSession" && opens.Add(1) < 3:
				x.refuse("full")
			case x.method == "OpenSession":
				x.answer(opened, 1)
			default:
				x.answer(granted, "1", 600000)
			}
		}))
		require.Equal(t, "has 1", next())
	})
}

func TestAWaitForAResultGoesOnInSteps(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var waits atomic.Int32
		_, next := l.probe(t, "result", "jobs", longTTL, scriptedAgents(t, func(x exchange) {
			if assert.Positive(t, x.WaitMs) && waits.Add(1) < 3 {
				x.refuse("timeout")
				return
			}
			x.answer(`{"state":"done"}`)
		}))
		require.Equal(t, "done", next())
	})
}

func TestAWatchOutlivesItsCertificateAndStartsAgainOnlyInAnotherCluster(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var fresh atomic.Int32
		_, next := l.probe(t, "watch", "", longTTL, scriptedAgents(t, func(x exchange) {
			const change = `{"cluster":%q,"kind":"PUT","entry":{"key":%q,"value":"dg=="},"revision":"%d","last":true}`
			switch {
			case x.AfterRevision == "1":
				x.answer(change, "old", "b", 2)
			case x.AfterRevision == "2":
				x.answer(change, "new", "skipped", 3)
			case fresh.Add(1) == 1:
				x.answer(change, "old", "a", 1)
				x.answer(`{"error":{"reason":"unauthenticated","message":"the client certificate has expired"}}`)
			default:
				x.answer(change, "new", "c", 4)
			}
		}))
		require.JSONEq(t, `{"a":"v"}`, next())
		require.JSONEq(t, `{"b":"v"}`, next())
		require.JSONEq(t, `{"a":null,"b":null,"c":"v"}`, next())
	})
}
