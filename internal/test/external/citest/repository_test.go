//go:build linux

package citest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const scripts = "../../../../.ci"

// repository has the real scripts, except that checks.sh replaces each step.
type repository struct {
	t   *testing.T
	dir string
	top string // holds the caches and the record; the steps know it as $TOP
}

// newRepository commits the scripts. The given shell code may define steps that do more than record their names.
func newRepository(t *testing.T, steps string) *repository {
	r := &repository{t: t, dir: t.TempDir(), top: t.TempDir()}
	names, err := filepath.Glob(scripts + "/*.sh")
	require.NoError(t, err)
	for _, name := range append(names, scripts+"/run", scripts+"/release-check") {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		if filepath.Base(name) == "checks.sh" {
			text = append(text, `
				for step in $(compgen -A function step_); do eval "$step() { echo ${step#step_}:\${1:-} >>\"\$TOP/record\"; }"; done
			`+steps+"\n"...)
		}
		r.write(".ci/"+filepath.Base(name), string(text))
	}
	r.write("examples/clients/pyproject.toml", "")
	r.sh("git init -q")
	r.commit()
	return r
}

func (r *repository) write(name, text string) {
	path := filepath.Join(r.dir, name)
	require.NoError(r.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(r.t, os.WriteFile(path, []byte(text), 0o600))
}

func (r *repository) commit() { r.sh("git add -A && git commit -q --allow-empty -m change") }

func (r *repository) command(line string) *exec.Cmd {
	cmd := exec.Command("bash", "-c", line)
	cmd.Dir = r.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + r.top, "TOP=" + r.top, "TMPDIR=" + r.top, "GOPROXY=off", "GIT_CONFIG_NOSYSTEM=1",
		"XDG_CONFIG_HOME=" + userConfig(r.t), // a new one would start a process for Go's telemetry, which outlives the test
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.com", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.com",
	}
	return cmd
}

func userConfig(t *testing.T) string {
	dir, err := os.UserConfigDir()
	require.NoError(t, err)
	return dir
}

// sh returns the output of a command line that must succeed.
func (r *repository) sh(line string) string {
	r.t.Helper()
	out, err := r.command(line).CombinedOutput()
	require.NoError(r.t, err, "%s\n%s", line, out)
	return string(out)
}

// fails returns the output of a command line that must fail.
func (r *repository) fails(line string) string {
	r.t.Helper()
	out, err := r.command(line).CombinedOutput()
	require.Error(r.t, err, "%s\n%s", line, out)
	return string(out)
}

// ran returns the steps that have run since the last call, each as NAME:PART.
func (r *repository) ran() []string {
	return strings.Fields(r.sh(`touch "$TOP/record" && cat "$TOP/record" && rm "$TOP/record"`))
}

// summary returns the last list that a script has printed, each line as "NAME RESULT".
func summary(out string) (lines []string) {
	_, list, _ := strings.Cut(out, "=== summary\n")
	for _, m := range regexp.MustCompile(`(?m)^(\S+) +(\w+) +\d+ s +\d+ s of CPU$`).FindAllStringSubmatch(list, -1) {
		lines = append(lines, m[1]+" "+m[2])
	}
	return lines
}
