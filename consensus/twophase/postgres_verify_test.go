package twophase

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAGoneBranchCountsAsCommittedOnlyOnEvidence(t *testing.T) {
	was := observation{origin: origin{7, 5, 2, 100, 200}, xid: 900, position: 5000}
	synchronous, released := was, observation{origin: was.origin}
	synchronous.synchronous = true
	promoted := func(started, replayed int64) observation {
		return observation{origin: origin{7, 5, 3, started, 300}, replayed: replayed}
	}
	commit := ending{commit: true}
	for name, tc := range map[string]struct {
		ending
		was, now    observation
		state, want string
	}{
		"committed":                         {commit, was, was, xactCommitted, ""},
		"rolled back by hand":               {commit, was, was, xactAborted, "rolled back"},
		"committed by hand":                 {ending{}, was, was, xactCommitted, "although"},
		"too old":                           {commit, was, was, xactForgotten, "cannot tell"},
		"replicated":                        {commit, was, promoted(50, 5100), xactCommitted, ""},
		"not replicated":                    {commit, was, promoted(250, 0), xactUnused, "lost"},
		"its ID was reused":                 {commit, synchronous, promoted(50, 4000), xactCommitted, "lost"},
		"the ID of an abort was reused":     {ending{}, was, promoted(50, 4000), xactCommitted, ""},
		"a restarted asynchronous standby":  {commit, was, promoted(250, 9000), xactCommitted, "cannot tell"},
		"such a standby had the branch":     {ending{commit: true, found: true}, was, promoted(250, 0), xactCommitted, ""},
		"a restarted synchronous standby":   {commit, synchronous, promoted(250, 0), xactCommitted, ""},
		"a record without a transaction ID": {commit, released, was, xactForgotten, ""},
	} {
		err := tc.judge(tc.was, tc.now, tc.state)
		if tc.want == "" {
			require.NoError(t, err, name)
			continue
		}
		require.ErrorIs(t, err, ErrHeuristic, name)
		require.ErrorContains(t, err, tc.want, name)
	}
	for _, state := range []string{xactPrepared, xactUnused, "in progress"} {
		err := commit.judge(was, was, state)
		require.True(t, err != nil && !errors.Is(err, ErrHeuristic), "%s: %v", state, err)
	}
}

func TestIdentitiesAreReadAcrossReleases(t *testing.T) {
	o, ok := parseIdentity("postgres -7 5 2 100 200")
	require.True(t, ok)
	require.Equal(t, observation{origin: origin{-7, 5, 2, 100, 200}}, o)
	o.xid = 900
	var read origin
	_, err := fmt.Sscanf(o.String(), "postgres %d %d %d %d %d", &read.system, &read.database, &read.timeline, &read.started, &read.now)
	require.NoError(t, err)
	require.Equal(t, o.origin, read)
}

func TestOnlyALaterPrepareOnEachOfItsServersConfirmsAnOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d durability
		a, promoted, b := server{1, 10}, server{1, 11}, server{2, 10}
		add := func(name string, took time.Duration, servers ...server) []string {
			time.Sleep(time.Second)
			return d.add(name, time.Now().Add(-took), servers)
		}
		require.Empty(t, add("first", 0, a, b))
		require.Empty(t, add("overlapping", 2*time.Second, a, b))
		require.Empty(t, add("after a failover", 0, promoted, b))
		require.Equal(t, []string{"first", "overlapping"}, add("later", 0, a))
	})
}

func TestStatementsThatEndATransactionAreRecognised(t *testing.T) {
	for query, want := range map[string]string{
		"commit":                                  "COMMIT",
		";\n/* a /* b */ ; */ End Work":           "END",
		"SELECT 1; -- it's\rabort":                "ABORT",
		`SELECT '\'; ROLLBACK AND CHAIN`:          "ROLLBACK",
		"SELECT a$b$, é$c$, $1; COMMIT":           "COMMIT",
		"SELECT $a$ $$ $a$;COMMIT":                "COMMIT",
		"prepare/**/transaction 'x'":              "PREPARE TRANSACTION",
		"PREPARE transaction AS SELECT 1":         "",
		"SAVEPOINT s; ROLLBACK WORK TO s":         "",
		`SELECT E'\'; COMMIT', '''; END', ";END"`: "",
		"DO $$ BEGIN NULL; END $$; -- ;COMMIT":    "",
		"SELECT CASE WHEN true THEN 1 END;":       "",
		"SELECT '\xff; /* /":                      "",
	} {
		require.Equal(t, want, endingCommand(query), query)
	}
}
