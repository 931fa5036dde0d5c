//go:build linux

package citest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

func TestTheLastingCloneHasExactlyTheCommit(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_look() { echo "<$(git rev-parse HEAD) $(git tag) $(cat $(find . -name '*.txt' | sort) | xargs)>"; }`)
	r.write(".gitignore", "ignored.txt\n")
	for _, name := range []string{"changed", "removed", "tampered", "unchanged"} {
		r.write(name+".txt", name+"\n")
	}
	r.commit()
	r.sh("git tag old && bash .ci/run look")

	clone, longAgo := filepath.Join(r.top, ".cache/clatter-ci"), time.Unix(1e9, 0)
	require.NoError(t, os.Chtimes(clone+"/unchanged.txt", longAgo, longAgo))
	r.sh(`cd ~/.cache/clatter-ci && cp -p tampered.txt ~/time && echo TAMPERED >tampered.txt && touch -r ~/time tampered.txt &&
		echo left >left.txt && echo ignored >ignored.txt && touch .git/index.lock`)
	r.sh("git tag -d old && git tag new && git rm -q removed.txt && echo again >changed.txt && echo ignored >ignored.txt")
	r.commit()

	out := r.sh(`git clone -q . "$TOP/another" && cp ignored.txt "$TOP/another" && bash "$TOP/another/.ci/run" look`)
	require.Contains(t, out, "<"+r.sh("git rev-parse HEAD | tr -d '\n'")+" new again tampered unchanged>")
	info, err := os.Stat(clone + "/unchanged.txt")
	require.NoError(t, err)
	require.Equal(t, longAgo, info.ModTime(), "go test would repeat the tests that read it")
}

func TestLocalChangesAndASecondRunAreCheckedInPlace(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_where() { echo "<$PWD>"; }; step_nested() { bash "$OWN/.ci/run" where; }`)
	here := "<" + r.dir + ">"
	require.NotContains(t, r.sh("bash .ci/run where"), here)
	require.Contains(t, r.sh("OWN=$PWD bash .ci/run nested"), here)

	r.sh("git config status.showUntrackedFiles no && touch new.go")
	require.Contains(t, r.sh("bash .ci/run where"), here)
	require.Contains(t, r.fails("bash .ci/release-check"), "the work tree has changes")
	require.Contains(t, r.fails("echo broken >.git/index && bash .ci/run where"), "cannot tell")
}

func TestAPartialCloneIsCheckedInPlace(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_old() { git show HEAD~:old.txt; }`)
	r.write("old.txt", "of an old release")
	r.commit()
	r.sh("git rm -q old.txt && git config uploadpack.allowFilter true")
	r.commit()

	r.sh(`git clone -q --filter=blob:none "file://$PWD" "$TOP/partial"`)
	require.Contains(t, r.sh(`bash "$TOP/partial/.ci/run" old`), "of an old release")
	require.Contains(t, r.fails(`bash "$TOP/partial/.ci/release-check"`), "without --filter")
}

func TestAReleaseCheckKeepsItsCommitWhileItWaits(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "")
	commit := r.sh("git rev-parse HEAD | tr -d '\\n'")
	other := proc.Start(t, r.command(`mkdir ~/.cache && exec 9>~/.cache/clatter-ci.lock && flock 9 && echo locked && exec sleep 600`))
	require.NoError(t, other.Await("locked"))
	check := proc.Start(t, r.command("exec bash .ci/release-check"))
	require.NoError(t, check.Await("waiting for another run"))

	r.commit()
	other.Kill()
	require.NoError(t, check.Wait())
	require.Equal(t, 1, check.Stdout.Count("checking "+commit))
}

func TestAResultIsReusedOnlyForTheSameCommit(t *testing.T) {
	t.Parallel()
	r := newRepository(t, `step_probe() { GOCACHE=$TOP/.cache/go-build go test "$(reuse_flag)" -vet=off -gcflags='all=-N -l -dwarf=false' .; }`)
	r.write("go.mod", "module probe\n")
	r.write("probe_test.go", `package probe
		import ("os/exec"; "testing")
		func TestSubprocess(t *testing.T) {
			if err := exec.Command("grep", "good", "input").Run(); err != nil {
				t.Fatal(err)
			}
		}`)
	r.write("input", "good")
	r.commit()
	require.NotContains(t, r.sh("bash .ci/run probe"), "(cached)")
	require.Contains(t, r.sh(`git clone -q . "$TOP/another" && bash "$TOP/another/.ci/run" probe`), "(cached)")

	r.write("input", "bad")
	r.commit()
	require.Contains(t, r.fails("bash .ci/run probe"), "--- FAIL: TestSubprocess")
}
