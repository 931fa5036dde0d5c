package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	agents  = 3
	callers = 64 // that submit and check the tasks
)

// Each agent has a port of each kind.
const (
	peerPort = iota
	apiPort
	httpPort
)

var (
	httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}
	leads      = regexp.MustCompile(`(?m)^clatter_raft_leads(\{.*\})? 1$`)
)

func address(kind, agent int) string { return fmt.Sprint("127.0.0.1:", *port+kind*agents+agent) }

// command returns a command that is killed when this process ends.
func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// startAgents starts a cluster, and returns the URL of a follower's API. stop must be called after an error too.
func startAgents(ctx context.Context, program, dir string) (url string, stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
		httpClient.CloseIdleConnections()
	}

	seeds := make([]string, agents)
	for i := range seeds {
		seeds[i] = address(peerPort, i)
	}
	for i, seed := range seeds {
		name := fmt.Sprint("agent", i)
		cmd := command(ctx, program, "agent", "--name", name, "--dir", filepath.Join(dir, name), "--log-level", "error",
			"--listen", seed, "--api", address(apiPort, i), "--http", address(httpPort, i),
			"--expect", fmt.Sprint(agents), "--join", strings.Join(seeds, ","))
		if err := cmd.Start(); err != nil {
			return "", stop, err
		}
		running.Go(func() { _ = cmd.Wait() }) // it reports the kill
	}

	for end := time.Now().Add(30 * time.Second); ctx.Err() == nil && time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if leader := readyLeader(ctx); leader >= 0 {
			return "http://" + address(apiPort, (leader+1)%agents), stop, nil
		}
	}
	return "", stop, errors.New("the agents did not become ready")
}

// readyLeader returns the number of the leader, or -1 until there is one and all agents are ready.
func readyLeader(ctx context.Context) int {
	leader := -1
	for i := range agents {
		url := "http://" + address(httpPort, i)
		_, unready := send(ctx, http.MethodGet, url+"/readyz", nil)
		metrics, err := send(ctx, http.MethodGet, url+"/metrics", nil)
		if unready != nil || err != nil {
			return -1
		}
		if leads.Match(metrics) {
			leader = i
		}
	}
	return leader
}

func send(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := httpClient.Do(req)
	if err != nil {
		return nil, err
	}

	answer, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", url, answer)
	}
	return answer, errors.Join(err, res.Body.Close())
}

// taskAnswer has the fields of the answers to SubmitTask and WaitTask.
type taskAnswer struct {
	ID, State string
	Attempts  int
}

func call(ctx context.Context, url, method string, fields map[string]string) (answer taskAnswer, err error) {
	body, err := json.Marshal(fields)
	if err == nil {
		body, err = send(ctx, http.MethodPost, url+"/clatter.v1.Clatter/"+method, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// forEach calls f concurrently for the numbers below n, and returns one of its errors.
func forEach(n int, f func(i int) error) error {
	errs := make([]error, callers)
	var wg sync.WaitGroup
	for c := range callers {
		wg.Go(func() {
			for i := c; i < n && errs[c] == nil; i += callers {
				errs[c] = f(i)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
