package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestKVKeepsBinaryValuesAndChecksConditions(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	const value = "\x00\xff\x1b[2J\r\n"
	require.Equal(t, exitOK, c.pipe(t, value, "kv", "put", "bin/\x1b[2J").code)
	require.Equal(t, value, c.ok(t, "kv", "get", "bin/\x1b[2J"))
	require.Regexp(t, `bin/\\x1b\[2J +8 +\d+ +\(binary\)`, c.ok(t, "kv", "ls", "bin/"))
	var all []keyView
	c.json(t, &all, "kv", "ls", "bin/")
	require.Equal(t, value, string(all[0].ValueBase64))
	require.Equal(t, ":4\n", c.ok(t, "__complete", "kv", "get", "bin/"))

	c.fails(t, exitConflict, "kv", "put", "bin/\x1b[2J", "x", "--if-absent")
	require.Contains(t, c.fails(t, exitUsage, "kv", "put", "bin/\x1b[2J"), "missing")
	require.Equal(t, exitUsage, c.pipe(t, strings.Repeat("x", kv.MaxValue+1), "kv", "put", "bin/big").code)
	c.ok(t, "kv", "del", "bin/\x1b[2J", "--if-rev", fmt.Sprint(all[0].Rev))
	c.fails(t, exitNotFound, "kv", "del", "bin/\x1b[2J")
	c.fails(t, exitNotFound, "kv", "get", "bin/\x1b[2J")

	c.ok(t, "kv", "put", "typed/a", `{"N": 300}`, "--msgpack")
	typed, _, err := kv.MapOf[struct{ N int }](c.node(t).KV("typed/")).Get(t.Context(), "a")
	require.NoError(t, err)
	require.Equal(t, 300, typed.N)
	require.JSONEq(t, `{"N": 300}`, c.ok(t, "kv", "get", "typed/a", "--msgpack"))
}

func TestKVDeletesAPrefixOnlyWhenConfirmed(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	store := c.node(t).KV("")
	for _, dir := range []string{"clatt/a/", "clatt/b/", "clatter.test/"} {
		_, err := store.Txn(t.Context(), func(tx *kv.Tx) error {
			for i := range 100 {
				tx.Put(fmt.Sprint(dir, i), nil)
			}
			return nil
		})
		require.NoError(t, err)
	}
	require.Regexp(t, `^KEY.*\nclatt/a/ .*\nclatt/b/ .*\n$`, c.ok(t, "kv", "ls", "clatt", "--children"))
	require.Contains(t, c.fails(t, exitUsage, "kv", "del", "--prefix", "", "--yes"), "empty")
	require.Contains(t, c.fails(t, exitUsage, "kv", "del", "--prefix", "clatt"), "200 keys")
	c.ok(t, "kv", "del", "--prefix", "clatt", "--yes")
	c.agents[0].await(t, `command="delete prefix" caller=cli-`)
	for prefix, want := range map[string]int{"clatt/": 0, "clatter.test/": 100} {
		left, err := listAll(store.Scan(t.Context(), prefix))
		require.NoError(t, err)
		require.Len(t, left, want)
	}
}

func TestKVWatchPrintsPutsAndExpiries(t *testing.T) {
	t.Parallel()
	c := shared(t)
	_, err := c.node(t).KV("watch/").Put(t.Context(), "old", nil)
	require.NoError(t, err)
	p := c.start(t, "kv", "watch", "watch/")
	p.await(t, "Watching")
	c.ok(t, "kv", "put", "watch/a", "x\x1b\ny", "--ttl", "100ms")
	p.await(t, "expire")
	require.Regexp(t, `^\d+ put "watch/a" "x\\x1b\\ny"\n\d+ expire "watch/a"\n$`, p.stop(t).stdout)
	require.Equal(t, exitOK, p.wait(t).code)
}

func TestKVReadsKeepsAndExtendsATTLWhileOneKeyIsWatched(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	c.fails(t, exitNotFound, "kv", "get", "ttl/a", "--ttl")
	c.fails(t, exitNotFound, "kv", "put", "ttl/a", "--keep-value", "--ttl", "1h")
	c.fails(t, exitUsage, "kv", "put", "ttl/a", "--keep-value")
	c.fails(t, exitUsage, "kv", "put", "ttl/a", "x", "--keep-value", "--ttl", "1h")
	p := c.start(t, "kv", "watch", "ttl/a", "--exact")
	p.await(t, "Watching")

	c.ok(t, "kv", "put", "ttl/ab", "other")
	require.Equal(t, "none\n", c.ok(t, "kv", "get", "ttl/ab", "--ttl"))
	c.ok(t, "kv", "put", "ttl/a", "x", "--ttl", "100h30m")
	c.ok(t, "kv", "put", "ttl/a", "y", "--keep-ttl")
	require.Regexp(t, `^100h\d`, c.ok(t, "kv", "get", "ttl/a", "--ttl"))
	c.ok(t, "kv", "put", "ttl/a", "--keep-value", "--ttl", "200h30m")
	var left struct {
		TTL int64 `json:"ttl_ms"`
	}
	c.json(t, &left, "kv", "get", "ttl/a", "--ttl")
	require.EqualValues(t, 200, left.TTL/3_600_000)

	c.ok(t, "kv", "del", "ttl/a")
	p.await(t, "delete")
	require.Regexp(t, `^\d+ put "ttl/a" "x"\n\d+ put "ttl/a" "y"\n\d+ delete "ttl/a"\n$`, p.stop(t).stdout)
}
