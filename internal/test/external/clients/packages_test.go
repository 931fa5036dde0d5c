package clients

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// project is a user's directory outside the checkout.
type project struct {
	t   *testing.T
	dir string
}

func (p project) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(limited(p.t), name, args...)
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "NODE_PATH=", "PYTHONUNBUFFERED=1")
	return cmd
}

func (p project) must(name string, args ...string) string {
	out, err := p.command(name, args...).CombinedOutput()
	require.NoError(p.t, err, "%s", out)
	return strings.TrimSpace(string(out))
}

func (p project) write(name, text string) string {
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	return name
}

// followGuide runs the manual's lock and worker.
func (p project) followGuide(language, interpreter, extension string) {
	a := startAgent(p.t)
	blocks := snippets(p.t, language, a)
	blocks[0] = strings.Replace(blocks[0], "./clatter.mjs", "clatter", 1) // as its comment says
	require.Contains(p.t, p.must(interpreter, p.write("lock"+extension, blocks[0]+blocks[1])), "wrote the report")
	p.must("curl", "-sf", "--json", `{"queue": "mail", "payload": {"to": "ops"}}`, a.url("SubmitTask"))
	_, next := launch(p.t, p.command(interpreter, p.write("work"+extension, blocks[0]+blocks[4])))
	require.Equal(p.t, "mail to ops", next())
}

// checkTypes requires that the checker accepts a program, and reports each mistake that is appended to it.
func (p project) checkTypes(checker []string, file, program string, mistakes ...string) {
	p.must(checker[0], append(checker[1:], p.write(file, program))...)
	out, err := p.command(checker[0], append(checker[1:], p.write(file, program+strings.Join(mistakes, "\n")))...).CombinedOutput()
	require.Error(p.t, err)
	require.Equal(p.t, len(mistakes), strings.Count(string(out), ": error"), "%s", out)
}

// packed returns the version of the clients, and the path of a package without its suffix.
func packed(t *testing.T) (version, stem string) {
	dir := os.Getenv("CLIENT_PACKAGES")
	require.NotEmpty(t, dir, "run this test with .ci/run clients, which builds the packages")
	var manifest struct{ Version string }
	require.NoError(t, json.Unmarshal([]byte(readFile(t, "../../../../examples/clients/package.json")), &manifest))
	return manifest.Version, filepath.Join(dir, "clatter-"+manifest.Version)
}

const python = "venv/bin/python"

func installWithPip(t *testing.T, source, version string) project {
	p := project{t, t.TempDir()}
	p.must("python3", "-m", "venv", "--without-pip", "--system-site-packages", "venv") // which has pip and the build backend
	p.must(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir", source)
	require.Equal(t, version, p.must(python, "-c", "import clatter; print(clatter.__version__)"))
	p.followGuide("python", python, ".py")
	return p
}

func TestTheWheelInstallsWithItsTypes(t *testing.T) {
	t.Parallel()
	version, stem := packed(t)
	installWithPip(t, stem+"-py3-none-any.whl", version).checkTypes([]string{"mypy", "--strict", "--python-executable", python}, "typed.py", `
import clatter
client = clatter.Client("http://agent", ttl=5)
def send(task: clatter.Task) -> int:
    with client.lock(task.task_id, waitMs=1) as hold:
        return hold.token
client.work("mail", send, max_hung=0)
`, `client.lock(7)`, `client.work("mail", send, timeout="1s")`)
}

func TestPipInstallsTheClientFromGit(t *testing.T) {
	t.Parallel()
	version, _ := packed(t)
	repo := project{t, t.TempDir()} // the checkout may have changes that are not committed
	require.NoError(t, os.CopyFS(filepath.Join(repo.dir, "examples/clients"), os.DirFS("../../../../examples/clients")))
	repo.must("sh", "-ec", "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm clients --no-gpg-sign")
	installWithPip(t, "git+file://"+repo.dir+"#subdirectory=examples/clients", version)
}

func TestTheNpmTarballInstallsWithItsTypes(t *testing.T) {
	t.Parallel()
	version, stem := packed(t)
	p, tools := project{t, t.TempDir()}, os.Getenv("NODE_PATH")
	p.write("package.json", `{"type": "module"}`)
	p.must("npm", "install", "--offline", "--no-audit", "--no-update-notifier", stem+".tgz")
	require.Equal(t, version, p.must("node", p.write("version.js", "import { version } from 'clatter'; console.log(version);")))
	p.followGuide("js", "node", ".js")

	const program = `
import { Client, type Task } from 'clatter';
const client = new Client(['http://agent'], { ttlMs: 5000, tls: { ca: 'PEM' } });
const send = (task: Task): Promise<bigint> => client.lock(task.taskId, async (hold) => hold.token, { waitMs: 1 });
await client.work('mail', send, { maxHung: 0 });
const config = { agents: ['http://agent'], ttlMs: 5000, timeoutMs: 1000 };
await new Client(config.agents, config).work('mail', send, config);
`
	tsc := []string{filepath.Join(tools, ".bin/tsc"), "--strict", "--noEmit", "--module", "nodenext"}
	p.checkTypes(tsc, "typed.ts", program, `client.submit(7, {});`, `client.work('mail', send, { timeout: 1 });`)
	withNodeTypes := append(tsc, "--typeRoots", filepath.Join(tools, "@types"), "--types", "node", "--skipLibCheck")
	p.checkTypes(withNodeTypes, "typed.ts", program+"for await (const keys of client.watch('')) keys.get('k')?.toString('hex');\n", `client.watch(7);`)
}
