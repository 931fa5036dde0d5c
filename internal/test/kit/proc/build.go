package proc

import (
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strings"
)

// Build compiles a main package into dir, and returns the path of the program. pkg is its directory
// in the repository, such as "examples/fleet". It is built in its own module, also for a test in
// another one, whose go.sum may lack its dependencies.
func Build(dir, pkg string) (string, error) {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/clatter-go/clatter").Output()
	if err != nil {
		return "", fmt.Errorf("build %s: find the main module: %w; run the test inside the repository", pkg, err)
	}
	program, err := filepath.Abs(filepath.Join(dir, path.Base(pkg)))
	if err != nil {
		return "", err
	}
	if runtime.GOOS == "windows" {
		program += ".exe"
	}
	// Linking is faster without debug information, which stack traces do not need.
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, ".")
	cmd.Dir = filepath.Join(strings.TrimSpace(string(root)), pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return program, nil
}
