package main

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/workqueue"
)

// confirmAfter runs a command on a terminal, and answers its question with yes once meanwhile has returned.
func (m *mailRig) confirmAfter(meanwhile func(), args ...string) (exitCode int) {
	keyboard, tty := openTerminal(m.T)
	defer func() { require.NoError(m, tty.Close()) }()
	answer := atQuestion(func() {
		meanwhile()
		_, err := io.WriteString(keyboard, "y\n")
		require.NoError(m, err)
	})
	return m.runOn(m.Context(), tty, io.Discard, answer, args...)
}

func TestAConfirmedChangeTakesNoTaskThatBeganToMatchAfterTheQuestion(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		for _, verb := range []string{"purge", "redrive"} {
			for _, selection := range []string{"--all", "--error=refused", "--limit=1"} {
				older := m.submit("a", workqueue.Delay(time.Hour))
				m.attempt("b", dies("refused"))

				require.Equal(p, exitOK, m.confirmAfter(func() {
					require.NoError(p, m.queue.RunNow(p.Context(), workqueue.TaskID(older)))
					m.finish(dies("refused by fraud check"))
				}, "tasks", verb, "mail", selection))
				require.Equal(p, []string{older}, m.kept("dead"), "%s %s", verb, selection)
				m.exits(exitOK, "tasks", "purge", "mail", "--state=dead,ready", "-y")
			}
		}

		var later string
		m.submit("a")
		require.Equal(p, exitOK, m.confirmAfter(func() { later = m.submit("b") }, "tasks", "cancel", "mail", "--all"))
		require.Equal(p, []string{later}, m.kept("ready"))
	})
}

func TestAQueueThatHasGrownSinceTheQuestionIsNotDeleted(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		m.submit("a")
		require.Equal(p, exitConflict, m.confirmAfter(func() { m.submit("b") }, "queues", "delete", "mail", "--force"))
		require.Len(p, m.kept("ready"), 2)
		require.Equal(p, exitOK, m.confirmAfter(func() {}, "queues", "delete", "mail", "--force"))
	})
}

func TestAConfirmedRevocationHitsOnlyTheHoldersOfItsQuestion(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m, ctx := newMailRig(p), p.Context()
		mutex := m.pod.Mutex("billing")
		held, err := mutex.Lock(ctx)
		require.NoError(p, err)
		require.Equal(p, exitConflict, m.confirmAfter(func() {
			require.NoError(p, held.Unlock(ctx))
			held, err = mutex.Lock(ctx)
			require.NoError(p, err)
		}, "locks", "revoke", "billing"))
		require.NoError(p, held.Verify(ctx))

		require.Equal(p, exitOK, m.confirmAfter(func() {}, "locks", "revoke", "billing", "--unsafe"))
		require.Error(p, held.Verify(ctx))

		var permits [2]*lock.Hold
		for i := range permits {
			permits[i], err = m.pod.Semaphore("exports", 5).Acquire(ctx, 2)
			require.NoError(p, err)
		}
		require.Equal(p, exitOK, m.confirmAfter(func() {}, "locks", "revoke", "exports"))
		for _, permit := range permits {
			<-permit.Context().Done()
		}
	})
}
