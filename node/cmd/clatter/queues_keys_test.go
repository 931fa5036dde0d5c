package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

// queues runs "clatter queues" with the words of line.
func (m *mailRig) queues(code int, line string) result {
	m.Helper()
	return m.exits(code, strings.Fields("queues "+line)...)
}

func (m *mailRig) keyStats(key string) workqueue.KeyStats {
	m.Helper()
	s, err := m.queue.KeyStats(m.Context(), key)
	require.NoError(m, err)
	return s
}

func TestSettingALimitOfAKeyKeepsItsOthers(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.submit("hello", workqueue.FairKey("acme"))
		out := m.queues(exitOK, "set mail --rate-per-key 10/s --max-ready-per-key 1000").stdout
		require.Regexp(p, `Rate per key +10 per 1s, burst 5 \(overridden\)\nMax ready per key +1000 \(overridden\)`, out)

		m.queues(exitOK, "set mail --key acme --max-ready-per-key 1 --concurrency-per-key unlimited")
		m.queues(exitOK, "set mail --key acme --rate-per-key 100/s --burst-per-key 2")
		rate := workqueue.Rate{Starts: 100, Per: time.Second, Burst: 2}
		require.Equal(p, workqueue.Overrides{ConcurrencyPerKey: workqueue.Unlimited, MaxReadyPerKey: 1, RatePerKey: rate}, m.keyStats("acme").Overrides)
		require.Regexp(p, `acme +full +1 +0 +0 +concurrency unlimited; rate 100 per 1s, burst 2; max ready 1\n`, m.queues(exitOK, "keys mail").stdout)
		require.Contains(p, m.queues(exitUsage, "set mail --key acme --rate-per-key 50/s").stderr, "the burst per key would rise from 2 to 25")
		require.Contains(p, m.queues(exitUsage, "set mail --key acme --rate 5/s").stderr, "use --rate-per-key")

		m.queues(exitOK, "set mail --key acme --rate-per-key unlimited")
		require.Regexp(p, `Rate +unlimited\nMax ready +2\n`, m.queues(exitOK, "set mail --key acme --max-ready-per-key 2").stdout)

		require.Regexp(p, `Rate +10 per 1s, burst 5\nMax ready +1000\n`, m.queues(exitOK, "reset mail --key acme").stdout)
		require.Zero(p, m.keyStats("acme").Overrides)
	})
}

func TestAKeyIsPausedResumedAndDeleted(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		id, other := m.submit("hello", workqueue.FairKey("acme")), m.submit("hello", workqueue.FairKey("other"))
		require.Contains(p, m.queues(exitOK, "pause mail --key acme --for 10m").stdout, `Paused key "acme" of "mail" until 20`)
		require.WithinDuration(p, time.Now().Add(10*time.Minute), m.keyStats("acme").PausedUntil, time.Minute)

		m.queues(exitOK, "pause mail --key acme")
		require.Contains(p, m.queues(exitOK, "pause mail --key acme --for 1m").stdout, "indefinitely")
		require.Contains(p, m.exits(exitOK, "tasks", "show", "mail", id).stdout, `Its fair key "acme" is paused indefinitely.`)
		require.Regexp(p, `Throttled +1\n`, m.queues(exitOK, "show mail").stdout)

		var shown inspect.FairKey
		require.NoError(p, json.Unmarshal([]byte(m.queues(exitOK, "show mail --key acme -o=json").stdout), &shown))
		require.Equal(p, inspect.FairKey{Key: "acme", Unstarted: 1, Paused: true}, shown)

		m.queues(exitOK, "resume mail --key acme")
		require.Zero(p, m.keyStats("acme").PausedUntil)

		require.Contains(p, m.queues(exitUsage, "delete mail --key acme").stderr, "with 1 unfinished task")
		require.Len(p, m.kept(), 2)
		m.queues(exitOK, "delete mail --key acme --yes")
		require.Equal(p, []string{other}, m.kept())
	})
}

func TestAMistakeInACommandOnAKeyChangesNothing(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.submit("hello", workqueue.FairKey("acme"))
		for _, verb := range []string{"show", "set --rate-per-key 1/s", "reset", "pause", "resume", "delete --force --yes"} {
			require.Contains(p, m.queues(exitUsage, verb+" mail --key=").stderr, "--key is empty")
			require.Contains(p, m.queues(exitNotFound, verb+" mial --key acme").stderr, `did you mean "mail"?`)
		}
		m.queues(exitNotFound, "keys mial")
		m.queues(exitUsage, "pause mail --for 10m")
		m.queues(exitUsage, "pause mail --key acme --for 0s")
		m.queues(exitUsage, "delete mail --key other --key acme --yes")

		all, err := inspect.New(m.pod.Node).Queues(p.Context(), "")
		require.NoError(p, err)
		require.Len(p, all, 1)
		require.False(p, all[0].Paused)
		require.Equal(p, workqueue.KeyStats{Unstarted: 1}, m.keyStats("acme"))
	})
}

func TestAQueueThatOnlyAPausedKeyHasCreatedCanBeResumed(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		require.NoError(p, m.queue.PauseKey(p.Context(), "acme", time.Hour))
		m.queues(exitOK, "resume mail --key acme")
		require.Zero(p, m.keyStats("acme"))
	})
}
