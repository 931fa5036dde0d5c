package proc

import (
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
)

// Build compiles a main package into dir, and returns the path of the program. pkg is its directory
// in the repository, such as "examples/fleet". The working directory must be in the repository, in a
// module that can build the package.
func Build(dir, pkg string) (string, error) {
	program := filepath.Join(dir, path.Base(pkg))
	if runtime.GOOS == "windows" {
		program += ".exe"
	}
	// Linking is faster without debug information, which stack traces do not need.
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "github.com/clatter-go/clatter/"+pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return program, nil
}
