package secretfile

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
)

// secretReloader applies the changes of a SecretFile. It belongs to one goroutine.
type secretReloader struct {
	path    string
	log     *slog.Logger
	apply   func([][]byte) error
	secrets [][]byte // in use

	previous, handled *secretReading // nil until there is one
	failing           bool           // the last reading that was handled was refused
}

// secretReading is the content of the file, or why it could not be read.
type secretReading struct{ content, fault string }

// Watch passes the secrets of a file to apply whenever they change, until stop is called.
// A pipe is read only once, at start.
func Watch(path string, log *slog.Logger, current [][]byte, apply func([][]byte) error) (stop func()) {
	path = conffile.ReloadPath(path)
	if path == "" {
		return func() {}
	}
	r := &secretReloader{path: path, log: log.With("file", path), apply: apply, secrets: current}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (r *secretReloader) run(ctx context.Context) {
	for {
		// Not a ticker: after a stall its two readings could be a moment apart.
		select {
		case <-time.After(conffile.Poll):
			r.poll()
		case <-ctx.Done():
			return
		}
	}
}

// poll handles a reading once, when it has been the same twice in a row. A file that an editor is
// still writing is therefore neither used nor logged.
func (r *secretReloader) poll() {
	reading := r.read()
	settled := r.previous != nil && reading == *r.previous
	r.previous = new(reading)
	if !settled || r.handled != nil && reading == *r.handled {
		return
	}
	r.handled = r.previous
	if reading.fault == "" {
		if err := r.use([]byte(reading.content)); err != nil {
			reading.fault = err.Error()
		}
	}
	if r.failing = reading.fault != ""; r.failing {
		r.log.Warn("the secret file cannot be used, so the node keeps its current secrets: correct the file before the next restart", "err", reading.fault)
	}
}

func (r *secretReloader) read() secretReading {
	// Opening a pipe would block.
	if info, err := os.Stat(r.path); err == nil && !info.Mode().IsRegular() {
		return secretReading{fault: r.path + " is not a regular file"}
	}
	file, err := textfile.Read(r.path)
	if err != nil {
		return secretReading{fault: err.Error()}
	}
	return secretReading{content: string(file)}
}

// use applies the secrets in file if they differ from the current ones.
func (r *secretReloader) use(file []byte) error {
	lines, err := parseSecrets(file)
	if err != nil {
		return fmt.Errorf("%s %w", r.path, err)
	}
	if last := lines[len(lines)-1]; r.cutOff(file, last.secret) {
		return fmt.Errorf("%s line %d ends in the middle of a current secret, as if the file was cut off: if it is complete, end it with a line break", r.path, last.number)
	}
	secrets := secretsIn(lines)
	if slices.EqualFunc(secrets, r.secrets, bytes.Equal) {
		if r.failing {
			r.log.Info("the secret file is valid again, and its secrets are unchanged")
		}
		return nil
	}
	if err := r.apply(secrets); err != nil {
		return err
	}
	warnOfSecrets(lines, r.log)
	if !r.has(secrets[0]) {
		r.log.Warn("the first secret of the file is new to this node: nodes that do not have it yet refuse this one; to rotate without an outage, add it as a second line on all nodes first")
	}
	r.log.Info("the secret file was reloaded", "secrets", len(secrets), "first_changed", !bytes.Equal(secrets[0], r.secrets[0]))
	r.secrets = secrets
	return nil
}

func (r *secretReloader) has(secret []byte) bool {
	return slices.ContainsFunc(r.secrets, func(s []byte) bool { return bytes.Equal(s, secret) })
}

// cutOff reports whether file ends with only the beginning of a current secret, as on a full disk.
func (r *secretReloader) cutOff(file, last []byte) bool {
	text, _ := textfile.Decode(file) // it has parsed
	return bytes.HasSuffix([]byte(text), last) && !r.has(last) &&
		slices.ContainsFunc(r.secrets, func(s []byte) bool { return bytes.HasPrefix(s, last) })
}
