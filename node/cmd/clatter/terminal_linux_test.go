package main

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestATerminalGetsColorsUnlessNoColorIsSet(t *testing.T) {
	t.Parallel()
	c := shared(t)
	colored, _ := c.onTerminal(t, "members")
	require.Contains(t, colored.wait(t).stdout, "\x1b[32malive\x1b[0m")
	plain, _ := c.with("NO_COLOR=1").onTerminal(t, "members")
	screen := plain.wait(t).stdout
	require.Contains(t, screen, "alive")
	require.NotContains(t, screen, "\x1b")

	top, _ := c.onTerminal(t, "top", "--count=1")
	require.Contains(t, top.wait(t).stdout, "\x1b[H")
}

func TestARestoreAsksFirstAndShowsItsProgress(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c, path := newCluster(t, 1), filepath.Join(t.TempDir(), "backup")
	binary, _ := c.onTerminal(t, "backup", "save", "-")
	require.Equal(t, exitUsage, binary.wait(t).code)
	save, _ := c.onTerminal(t, "backup", "save", path)
	require.Regexp(t, `Writing \[=+\] 100%`, save.wait(t).stdout)
	c.ok(t, "kv", "put", "later", "1")

	answer := func(keys string) result {
		p, keyboard := c.onTerminal(t, "backup", "restore", path)
		p.await(t, "[y/N]")
		_, err := io.WriteString(keyboard, keys)
		require.NoError(t, err)
		return p.wait(t)
	}
	require.Equal(t, exitError, answer("\n").code)
	require.Equal(t, 130, answer("\x03").code) // Ctrl-C
	c.ok(t, "kv", "get", "later")
	require.Regexp(t, `Restoring \[=+\] 100%`, answer("Yes\n").stdout)
	c.fails(t, exitNotFound, "kv", "get", "later")
}
