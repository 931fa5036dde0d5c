package configtable

// Rows are all settings, in the order of the manual. After a change, rewrite docs/settings.md with
// go test ./node/internal/configtable -update.
var Rows = []Row{
	{
		Field: "Name", Flag: "name", Kind: text,
		Help:    "unique `name` of the node (default: random, kept in the data directory)",
		Unset:   "random, kept in `Dir`",
		Meaning: "It is the node's unique name. A `Dir` is tied to its first name.",
	},
	{
		Field: "Cluster", Flag: "cluster", Kind: text, Default: "clatter", Shared: true, keepEmpty: true,
		Help:    "`name` of the cluster",
		Meaning: "Nodes with another cluster name are refused. It also names the folder of [backups](backups.md).",
	},
	{
		Field: "Dir", Flag: "dir", Kind: text, keepEmpty: true,
		Help:    "data `directory` (default: everything is kept in memory)",
		Unset:   "none",
		Meaning: "The node keeps its data in this directory, which you must never copy or roll back. Without one, each start is a new node.",
	},
	{
		Field: "Listen", Flag: "listen", Kind: text, Default: "127.0.0.1:7946",
		Help:    "UDP `host:port` for all traffic between nodes",
		Unset:   "`127.0.0.1:7946`; in the zero `Config`, a free port on loopback",
		Meaning: "The node uses this UDP address for all traffic with other nodes.",
	},
	{
		Field: "TCP", Flag: "tcp", Kind: enum("off", "accept", "always"), Default: "off",
		Help:    "`mode` of TCP on the same port: off, accept (for tunnels), or always (where UDP is blocked)",
		Meaning: "With `accept`, the node also listens on [TCP](deployment.md#tcp), for tunnels. With `always`, it reaches its peers over TCP too.",
	},
	{
		Field: "Advertise", Flag: "advertise", Kind: text,
		Help:    "`host:port` that other nodes dial (default: from --listen)",
		Unset:   "the socket's address",
		Meaning: "Other nodes dial this address, which is resolved once at start.",
	},
	{
		Field: "Join", Flag: "join", Kind: seeds, keepEmpty: true,
		Help:    "`seeds`: host:port, dns://, srv://, file:// or lan://, separated by commas",
		Unset:   "none",
		Meaning: "The node finds its cluster at these [seed addresses](deployment.md#discovery).",
	},
	{
		Field:   "Discover",
		Unset:   "none",
		Meaning: "It finds [seeds](deployment.md#discovery) in addition to those of `Join`.",
	},
	{
		Field: "JoinComplete", Flag: "join-complete", Kind: boolean,
		Help:    "promise that --join lists every running node, also one that is cut off",
		Unset:   "false",
		Meaning: "It promises that the seeds [list every running node](deployment.md#complete-lists), so that a cluster without directories can [re-form](forming.md#re-forming) after its voters were replaced.",
	},
	{
		Field: "Expect", Flag: "expect", Kind: integer,
		Help:    "number of nodes that bootstrap the cluster, or more; with --join, 0 only joins",
		Unset:   "1 without seeds, else 0",
		Meaning: "This many nodes [bootstrap](forming.md#bootstrap) the cluster, and more may start together. With seeds and 0, the node only joins.",
	},
	{
		Field: "FoundAlone", Flag: "found-alone", Kind: boolean,
		Help:    "allow a bootstrap that could create a second cluster, as when most seeds are silent",
		Unset:   "false",
		Meaning: "It allows a bootstrap that could create a second cluster: with [risky settings](forming.md#bootstrap), or while [most seeds are silent](forming.md#silent-addresses).",
	},
	{
		Field: "Voters", Flag: "voters", Kind: integer,
		Help:    "target number of voters, odd (default 3)",
		Unset:   "3",
		Meaning: "The cluster aims for [this many voters](operations.md#scaling-up): 1, 3, 5, 7 or 9. Three tolerate one failure, and five tolerate two.",
	},
	{
		Field: "Standbys", Flag: "standbys", Kind: standbys, Default: "2",
		Help:    "number of nodes that follow the log without a vote",
		Meaning: "This many replicas, at most 16, are ready to replace a voter. A negative value means none, and so does 0 in the flag or the variable.",
	},
	{
		Field: "NonVoter", Flag: "non-voter", Kind: boolean,
		Help:    "never vote or bootstrap",
		Unset:   "false",
		Meaning: "The node never bootstraps, votes or stands by.",
	},
	{
		Field: "ReplaceAfter", Flag: "replace-after", Kind: duration, Default: "30s",
		Help:    "how long a voter is down before a standby replaces it",
		Meaning: "A standby replaces a voter that has been down for this long, which is at least 1 s.",
	},
	{
		Field: "FinalizeAfter", Flag: "finalize-after", Kind: finalizeAfter, Default: "10m",
		Help:    "`wait` after an upgrade before the cluster version rises, or \"manual\"",
		Meaning: "An [upgrade](upgrading.md) can be rolled back for this long. With `manual` (`node.FinalizeManually`), it can until you finalize it.",
	},
	{
		Field: "Zone", Flag: "zone", Kind: text,
		Help:    "`name` of the failure domain; voters are spread over zones",
		Unset:   "none",
		Meaning: "It names the node's failure domain. Voters are spread over zones.",
	},
	{
		Field: "Labels", Flag: "label", Kind: labels,
		Help:    "`key=value` pairs, separated by commas",
		Unset:   "none",
		Meaning: "All members see these `key=value` pairs, and tasks can ask for them with `workqueue.Affinity`.",
	},
	{
		Field: "Pace", Flag: "pace", Kind: enum("lan", "fast", "wan"), Default: "lan", Shared: true,
		Help:    "the cluster's timing: lan, fast or wan",
		Meaning: "It selects the [timings](configuration.md#pace) `lan`, `fast` or `wan`, and must be equal on all nodes.",
	},
	{
		Field: "SessionTTL", Flag: "session-ttl", Kind: duration,
		Help:    "lease of the node's own session, which holds its locks (default 10s, or 15s at pace wan)",
		Unset:   "`10s`; `15s` at WAN pace",
		Meaning: "A dead node loses its locks after 1.1 times this. Without directories, it also sets [the waits](forming.md#the-waits) of a new cluster.",
	},
	{
		Field: "LeaveTimeout", Flag: "leave-timeout", Kind: duration, Default: "25s",
		Help:    "how long leaving may take",
		Meaning: "`node.Run` and the agent may take this long to [stop](deployment.md#shutdown).",
	},

	{
		Field: "Secret", Flag: "secret", Kind: text, Shared: true,
		Help:    "the cluster's `secret`; other users can see flags, so prefer the variable or a file",
		Unset:   "none",
		Meaning: "Only nodes with this [shared secret](deployment.md#secrets) can join. It is required beyond loopback.",
	},
	{
		Field: "SecretFile", Flag: "secret-file", Kind: text, Shared: true,
		Help:    "`file` with the cluster's secret",
		Unset:   "none",
		Meaning: "The node reads its secrets from this file instead, and follows changes to it.",
	},
	{
		Field: "TLS", Flag: "tls-cert", Kind: text, Shared: true, input: "TLS.Cert",
		Help:    "PEM `file` of this node's certificate",
		Unset:   "derived from the secret",
		Meaning: "This PEM file has the node's certificate from [your own authority](deployment.md#your-own-certificate-authority). The three files are needed together.",
	},
	{
		Field: "TLS", Flag: "tls-key", Kind: text, Shared: true, input: "TLS.Key",
		Help:    "PEM `file` of the certificate's key",
		Unset:   "none",
		Meaning: "This PEM file has the key of that certificate.",
	},
	{
		Field: "TLS", Flag: "tls-ca", Kind: text, Shared: true, input: "TLS.CA",
		Help:    "PEM `file` of the certificate authority, if the cluster has its own",
		Unset:   "none",
		Meaning: "This PEM file has the certificates of the authority.",
	},
	{
		Field:   "PeerName",
		Unset:   "the end of the certificate's URI",
		Meaning: "It returns the name of the node that a certificate belongs to.",
	},
	{
		Field: "Authorize", Flag: "policy-file", Kind: text, keepEmpty: true, input: "PolicyFile",
		Help:    "YAML `file` that says what each node may do; changes apply without a restart",
		Unset:   "everything is allowed",
		Meaning: "It decides [what each node may do](permissions.md). The flag and the variable name a YAML file.",
	},

	{
		Field: "Logger", Flag: "log-level", Kind: logLevel, Default: "info", input: "LogLevel",
		Help:    "`level`: debug, info, warn or error",
		Unset:   "`info`; in Go, `slog.Default()`",
		Meaning: "The node logs messages of this level and above: `debug`, `info`, `warn` or `error`.",
	},
	{
		Field: "Logger", Flag: "log-format", Kind: logFormat, Default: "text", input: "LogJSON",
		Help:    "`format` of the log: text or json",
		Meaning: "The log goes to standard error as `text` or as `json`.",
	},
	{
		Field:   "Hooks",
		Unset:   "none",
		Meaning: "[Hooks](tracing.md) are told of the node's calls, locks, tasks and leader.",
	},
	{
		Field:   "Class",
		Unset:   "the name up to its first `/`",
		Meaning: "It returns the label of a lock or election in metrics and hooks.",
	},

	{
		Field: "Backups.Store", Flag: "backup-dir", Kind: backupDir, keepEmpty: true,
		Help:    "shared `directory` for automatic backups, from which a new cluster restores itself",
		Unset:   "none",
		Meaning: "The cluster saves [automatic backups](backups.md) there, and a new cluster restores the newest. The flag and the variable name a shared, existing directory.",
	},
	{
		Field: "Backups.Interval", Flag: "backup-interval", Kind: duration,
		Help:    "time between automatic backups (default 1m)",
		Unset:   "`1m`",
		Meaning: "The leader takes a backup this often. The minimum is 1 s.",
	},
	{
		Field: "Backups.Keep.Last", Flag: "backup-keep-last", Kind: integer,
		Help:    "keep this many of the newest backups (10 if no --backup-keep flag is given)",
		Unset:   "10",
		Meaning: "The store keeps this many of the newest backups. If you set one of the three `Keep` fields, the others default to 0.",
	},
	{
		Field: "Backups.Keep.Hourly", Flag: "backup-keep-hourly", Kind: integer,
		Help:    "keep one backup for each of this many hours (24 if none is given)",
		Unset:   "24",
		Meaning: "The store keeps the last backup of each of this many hours.",
	},
	{
		Field: "Backups.Keep.Daily", Flag: "backup-keep-daily", Kind: integer,
		Help:    "keep one backup for each of this many days (7 if none is given)",
		Unset:   "7",
		Meaning: "The store keeps the last backup of each of this many days.",
	},
	{
		Field: "Backups.Key", Flag: "backup-key", Kind: text, keepEmpty: true,
		Help:    "the `key` of automatic backups; other users can see flags, so prefer the variable or a file",
		Unset:   "no encryption",
		Meaning: "This key encrypts the backups with AES-256-GCM. Use the output of `openssl rand -hex 32`.",
	},
	{
		Field: "Backups.KeyFile", Flag: "backup-key-file", Kind: text, keepEmpty: true,
		Help:    "`file` with the keys of automatic backups; the first encrypts, and all decrypt",
		Unset:   "none",
		Meaning: "The node reads its keys from this file instead, once at start. The first line encrypts, and all decrypt.",
	},
	{
		Field: "Backups.AllowOlder", Flag: "backup-allow-older", Kind: boolean,
		Help:    "restore an older backup if the newest is damaged or missing",
		Unset:   "false",
		Meaning: "A new cluster may restore an older backup if the newest is damaged or missing.",
	},
	{
		Field: "Backups.AllowOtherSecret", Flag: "backup-allow-other-secret", Kind: boolean,
		Help:    "restore the backups of a cluster that had another secret",
		Unset:   "false",
		Meaning: "A new cluster may restore backups that were made under another secret.",
	},
	{
		Field: "Backups.Strict", Flag: "backup-strict", Kind: boolean,
		Help:    "serve calls only while the cluster's claim in the backup directory is valid",
		Unset:   "false",
		Meaning: "The cluster [serves calls only while it holds the store](backups.md#strict-mode).",
	},
	{
		Field: "TokensFromClock", Flag: "tokens-from-clock", Kind: boolean,
		Help:    "start the tokens and IDs of a new cluster from the clock instead of at 1",
		Unset:   "false",
		Meaning: "A new cluster starts its tokens and IDs from the clock, so that they keep increasing after a cluster without backups is lost.",
	},
}
