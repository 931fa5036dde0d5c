package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/cmd/clatter/internal/sidecar"
	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/internal/servicefile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

func init() { register(agentCommand) }

// agentFlags are the settings of "clatter agent" beside those of the connection.
type agentFlags struct {
	config        node.Config
	labels        []string
	finalizeAfter string
	http          string
	logLevel      string
	logFormat     string
	backupDir     string
	policyFile    string
	servicesFile  string
	duties        dutyFlags
	api           sidecar.Flags
}

func agentCommand(a *app) *cobra.Command { return newAgentCommand(a, &agentFlags{}) }

func newAgentCommand(a *app, f *agentFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run a standalone node, such as a dedicated voter",
		Long: `Run a standalone node, such as a dedicated voter. It runs no tasks.
It can also be a gateway to other sites, mirror their keys, and answer DNS.
With --api it serves programs in other languages.

Without --join it bootstraps a new cluster of one; it never joins $CLATTER_ADDR.
SIGTERM or SIGINT makes it hand over its vote and leave; a second signal cuts that
short. Without --dir it exits if its cluster gives way to another one: restart
it, so that it joins that cluster. The log goes to standard error.`,
		Example: `  clatter agent --dir data
  clatter agent --name n1 --dir /var/lib/clatter --listen :7946 --expect 3 \
    --join n1:7946,n2:7946,n3:7946 --secret-file /etc/clatter/secret --http :8080`,
		GroupID: groupRun,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.runAgent(cmd.Context(), f) },
	}
	flags, c := cmd.Flags(), &f.config
	flags.StringVar(&c.Name, "name", "", "unique `name` of the node (default: random, kept in the data directory)")
	flags.StringVar(&c.Dir, "dir", "", "data `directory` (default: everything is kept in memory)")
	flags.StringVar(&c.Listen, "listen", "127.0.0.1:"+defaultPort, "UDP `host:port` for all traffic between nodes")
	flags.TextVar(&c.TCP, "tcp", node.TCPOff, "`mode` of TCP on the same port: off, accept (for tunnels), or always (where UDP is blocked)")
	flags.StringVar(&c.Advertise, "advertise", "", "`host:port` that other nodes dial (default: from --listen)")
	flags.StringArrayVar(&c.Join, "join", nil, "`seeds`: host:port, dns://, srv://, file:// or lan://, separated by commas")
	flags.BoolVar(&c.JoinComplete, "join-complete", false, "promise that --join lists every running node, also one that is cut off")
	flags.IntVar(&c.Expect, "expect", 0, "number of nodes that bootstrap the cluster, or more; with --join, 0 only joins")
	flags.BoolVar(&c.FoundAlone, "found-alone", false, "allow a bootstrap that could create a second cluster, as when most seeds are silent")
	flags.IntVar(&c.Voters, "voters", 0, "target number of voters, odd (default 3)")
	flags.IntVar(&c.Standbys, "standbys", 2, "number of nodes that follow the log without a vote")
	flags.BoolVar(&c.NonVoter, "non-voter", false, "never vote or bootstrap")
	flags.DurationVar(&c.ReplaceAfter, "replace-after", 30*time.Second, "how long a voter is down before a standby replaces it")
	flags.StringVar(&f.finalizeAfter, "finalize-after", "10m", "`wait` after an upgrade before the cluster version rises, or \"manual\"")
	flags.StringVar(&c.Zone, "zone", "", "`name` of the failure domain; voters are spread over zones")
	flags.StringArrayVar(&f.labels, "label", nil, "`key=value` pairs, separated by commas")
	flags.StringVar(&f.http, "http", "", "`host:port` for /livez, /readyz, /metrics, /report and /events, without authentication")
	flags.StringVar(&f.logLevel, "log-level", "info", "`level`: debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "text", "`format` of the log: text or json")
	flags.DurationVar(&c.LeaveTimeout, "leave-timeout", 25*time.Second, "how long leaving may take")
	flags.StringVar(&f.policyFile, "policy-file", "", "YAML `file` that says what each node may do; changes apply without a restart")
	flags.StringVar(&f.servicesFile, "services-file", "", "YAML `file` of services to register and check; changes apply without a restart")
	fromEnv(flags, "name", "dir", "listen", "tcp", "advertise", "join", "join-complete", "expect", "found-alone", "voters", "standbys", "non-voter",
		"replace-after", "finalize-after", "zone", "label", "http", "log-level", "log-format", "leave-timeout", "policy-file", "services-file")
	f.duties.add(flags)
	fromEnv(flags, f.api.Add(flags)...)
	addBackupFlags(flags, f)
	completeWith(cmd, "tcp", "off", "accept", "always")
	completeWith(cmd, "log-level", "debug", "info", "warn", "error")
	completeWith(cmd, "log-format", "text", "json")
	_ = cmd.MarkFlagDirname("dir") // fails only for an unknown flag
	cmd.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		for _, unused := range []string{"addr", "timeout", "yes"} {
			cmd.Root().PersistentFlags().Lookup(unused).Hidden = true
		}
		cmd.Root().HelpFunc()(cmd, args)
	})
	return cmd
}

func (a *app) agentConfig(f *agentFlags) (node.Config, error) {
	shared, err := a.conn.config()
	cfg := f.config
	cfg.Cluster, cfg.Secret, cfg.SecretFile, cfg.TLS, cfg.Pace = shared.Cluster, shared.Secret, shared.SecretFile, shared.TLS, shared.Pace
	cfg.Backups.Store = a.backupStore(f.backupDir)
	errs := []error{err, a.checkBackupFlags(cfg.Backups)}
	if a.flags.Changed("addr") {
		errs = append(errs, errors.New("an agent has no --addr: use --listen for its own address, and --join for other nodes"))
	}
	// An empty variable or path is often one that was not filled in. Taken for unset, it could start a
	// second cluster, or one that forgets everything.
	if _, set := os.LookupEnv(envPrefix + "JOIN"); set && cfg.Join == nil {
		cfg.Join = []string{""}
	}
	if _, set := os.LookupEnv(envPrefix + "DIR"); (set || a.given("dir")) && cfg.Dir == "" {
		errs = append(errs, errors.New("--dir or CLATTER_DIR is empty: give a directory, or leave it out to keep everything in memory"))
	}
	if _, set := os.LookupEnv(envPrefix + "POLICY_FILE"); set || a.given("policy-file") {
		cfg.Authorize = node.PolicyFile(f.policyFile) // Start refuses an empty path
	}
	if cfg.Cluster == "" || setting.FirstSet("CLUSTER") != "" && !a.given("cluster") {
		a.warn("--cluster or CLATTER_CLUSTER %s", setting.EmptyCluster)
	}
	if cfg.Standbys == 0 {
		cfg.Standbys = -1 // none
	}
	if cfg.LeaveTimeout <= 0 || cfg.ReplaceAfter == 0 {
		errs = append(errs, errors.New("--leave-timeout and --replace-after must be positive"))
	}
	if cfg.FinalizeAfter, err = setting.FinalizeAfter(f.finalizeAfter); err != nil {
		errs = append(errs, fmt.Errorf("--finalize-after %s: %w", display.Quote(f.finalizeAfter), err))
	}
	if cfg.Labels, err = setting.Labels(strings.Join(f.labels, ",")); err != nil {
		errs = append(errs, fmt.Errorf("--label %w", err))
	}
	cfg.Logger, err = a.agentLogger(f)
	if err := errors.Join(append(errs, err)...); err != nil {
		return cfg, usageErrorf("%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return cfg, nil
}

func (a *app) agentLogger(f *agentFlags) (*slog.Logger, error) {
	level, err := setting.LogLevel(f.logLevel)
	if err != nil {
		return nil, fmt.Errorf("--log-level %s: %w", display.Quote(f.logLevel), err)
	}
	if a.verbose {
		level = slog.LevelDebug
	}
	json, err := setting.LogIsJSON(f.logFormat)
	if err != nil {
		return nil, fmt.Errorf("--log-format %s: %w", display.Quote(f.logFormat), err)
	}
	return setting.Logger(a.stderr, level, json), nil
}

// agentAddrs is the one line that an agent writes to standard output.
type agentAddrs struct {
	Name string `json:"name"`
	Addr string `json:"addr"`
	HTTP string `json:"http,omitempty"`
	DNS  string `json:"dns,omitempty"`
	API  string `json:"api,omitempty"`
}

func (a *app) runAgent(ctx context.Context, f *agentFlags) error {
	cfg, err := a.agentConfig(f)
	if err != nil {
		return err
	}
	bootstraps := len(cfg.Join) == 0 && cfg.Expect <= 1 && !cfg.NonVoter && !holdsCluster(cfg.Dir)
	if err := a.checkAgentStart(&cfg, bootstraps); err != nil {
		return err
	}
	var listener net.Listener
	if f.http != "" { // first, so that a port in use does not restart a node in vain
		if _, _, err := address.HostPort(f.http); err != nil {
			return usageErrorf("--http %s: %w", display.Quote(f.http), err)
		}
		if listener, err = net.Listen("tcp", f.http); err != nil {
			return fmt.Errorf("--http: %w", err)
		}
		defer func() { _ = listener.Close() }()
	}
	var services *servicefile.File
	if a.given("services-file") {
		if services, err = servicefile.Open(f.servicesFile); err != nil {
			return usageErrorf("--services-file: %w", err)
		}
	}
	duties, err := a.prepareDuties(ctx, &f.duties)
	if err != nil {
		return err
	}
	defer duties.close()
	api, err := f.api.Listen(cfg.Authorize != nil)
	if _, ofSocket := errors.AsType[*net.OpError](err); ofSocket {
		return err
	} else if err != nil {
		return withExit(exitUsage, err)
	}
	defer api.Close()
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return agentStartError(err, &cfg)
	}
	ctx, stopWatching := untilClosed(ctx, n)
	defer stopWatching()
	addrs := agentAddrs{Name: n.Name(), Addr: n.Addr()}
	started := fmt.Sprintf("node %s is running at %s", addrs.Name, addrs.Addr)
	if listener != nil {
		addrs.HTTP = listener.Addr().String()
		started += ", with HTTP at " + addrs.HTTP
		var stopServing func()
		ctx, stopServing = serveHTTP(ctx, listener, n.Handler(), cfg.Logger)
		defer stopServing()
	}
	if duties.udp != nil {
		addrs.DNS = duties.udp.LocalAddr().String()
		started += ", with DNS at " + addrs.DNS
	}
	if addrs.API = api.Addr(); addrs.API != "" {
		started += ", with the API at " + addrs.API
		ctx = api.Start(ctx, n)
	}
	ctx, awaitDuties := duties.start(ctx, n, cfg.Logger)
	if err := a.printLine(addrs, "%s", started); err != nil {
		cfg.Logger.Warn("standard output cannot be written", "err", err)
	}
	if bootstraps && cfg.Backups.Store == nil {
		cfg.Logger.Info("there is no --join, so a new, empty cluster was bootstrapped", "node", n.Name(), "cluster", cfg.Cluster)
	}
	var registering sync.WaitGroup
	if services != nil {
		registering.Go(func() { servicefile.Run(ctx, n, services, cfg.Logger) })
	}
	logReadiness(ctx, n, cfg.Logger)
	<-ctx.Done()

	leave, stop := untilSecondSignal()
	defer stop()
	leave, cancel := context.WithTimeout(leave, cfg.LeaveTimeout)
	defer cancel()
	cfg.Logger.Info("the node is leaving", "node", n.Name(), "cause", context.Cause(ctx))
	awaitDuties()
	registering.Wait()
	if err = n.Leave(leave); !interrupted(ctx) {
		err = errors.Join(context.Cause(ctx), err)
	}
	if errors.Is(err, errGatewayFlags) {
		return withExit(exitUsage, err)
	}
	if err != nil {
		return withExit(exitError, err)
	}
	cfg.Logger.Info("the node has left", "node", n.Name())
	return nil
}

// untilClosed returns a context that also ends, with the reason, if the node closes itself.
func untilClosed(ctx context.Context, n *node.Node) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-n.Done():
			cancel(n.Ready(ctx))
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// logReadiness returns when the node is ready or ctx ends, and logs what it waits for until then.
func logReadiness(ctx context.Context, n *node.Node, log *slog.Logger) {
	retry := wait.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}
	for {
		attempt, cancel := context.WithTimeout(ctx, retry.Next())
		err := n.Ready(attempt)
		if err != nil {
			<-attempt.Done() // a damaged replica fails at once
		}
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			log.Info("the node is ready", "node", n.Name())
			return
		}
		log.Warn("the node is not ready yet", "node", n.Name(), "why", doctor.CommandAdvice.Replace(doctor.WaitReason(cmp.Or(errors.Unwrap(err), err).Error())))
	}
}
