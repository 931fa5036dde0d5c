// Package series carries the metrics of packages that build on a node, such as service and site,
// to Node.Metrics. Package node does not import those packages, so they attach a [Source] to the
// node's hooks.Set.
package series

// ID is the index of a metric in [Families].
type ID int

// The metrics.
const (
	ServiceRegistered ID = iota
	ServiceHealthChanges
	ServiceInstances
	ServiceUnavailable
	ServiceFailovers
	ReloadFailed
	CertificateRemaining
	CertificateExpiring
	OutboxWaiting
	OutboxAge
	OutboxParked
	OutboxUnreadable
	OutboxRelayed
	SiteReachable
	SiteRoundTrip
	SiteStreams
	SiteRequests
	SiteMirrorSynced
	SiteMirrorAge
	SiteMirrorRefused
	TwoPhaseInDoubt
	TwoPhaseLost
	TwoPhaseUnreachable
	Shards
	ShardsWaiting
	ShardStarts
	ShardFailures
	APIRequests
	APIOpen
	APIProblems
	APIBytes
	count
)

// Family describes a metric. One whose name ends in _total is a counter, and any other a gauge.
type Family struct {
	Name, Help string
	Labels     []string
	// Shared means that all sources of a node observe the same thing, so the largest of their
	// values counts. Otherwise the values are added.
	Shared bool
}

// Families lists the metrics here, and not in their packages, because a Prometheus collector must
// describe all of them before any source is attached.
var Families = [count]Family{
	ServiceRegistered: {
		"clatter_service_registered",
		"Instances that this node offers.",
		[]string{"service", "state"}, false,
	},
	ServiceHealthChanges: {
		"clatter_service_health_changes_total",
		"Changes of health of this node's instances.",
		[]string{"service"}, false,
	},
	ServiceInstances: {
		"clatter_service_instances",
		"Instances of a service that this node looks up.",
		[]string{"service", "state"}, true,
	},
	ServiceUnavailable: {
		"clatter_service_unavailable_total",
		"Picks that found no healthy instance.",
		[]string{"service"}, false,
	},
	ServiceFailovers: {
		"clatter_service_failovers_total",
		"Picks that chose an instance at another site.",
		[]string{"service"}, false,
	},

	ReloadFailed: {
		"clatter_reload_failed",
		"1 while a secret, certificate, policy, services or tokens file of this node is not in force.",
		[]string{"file"}, true,
	},

	CertificateRemaining: {
		"clatter_certificate_remaining_seconds",
		"Time until a certificate in use or its authority expires; 0 if it is not valid.",
		[]string{"file"}, true,
	},
	CertificateExpiring: {
		"clatter_certificate_expiring",
		"1 while a certificate in use or its authority expires soon or is not valid.",
		[]string{"file"}, true,
	},

	OutboxWaiting: {
		"clatter_outbox_waiting_rows",
		"Committed rows that are not tasks yet.",
		[]string{"outbox"}, true,
	},
	OutboxAge: {
		"clatter_outbox_oldest_waiting_seconds",
		"Age of the oldest waiting row.",
		[]string{"outbox"}, true,
	},
	OutboxParked: {
		"clatter_outbox_parked_rows",
		"Rows that cannot be submitted.",
		[]string{"outbox"}, true,
	},
	OutboxUnreadable: {
		"clatter_outbox_unreadable",
		"1 while this node cannot read the table.",
		[]string{"outbox"}, true,
	},
	OutboxRelayed: {
		"clatter_outbox_relayed_total",
		"Rows that this node has relayed.",
		[]string{"outbox"}, false,
	},

	SiteReachable: {
		"clatter_site_reachable",
		"1 while this gateway reaches the site.",
		[]string{"site"}, false,
	},
	SiteRoundTrip: {
		"clatter_site_round_trip_seconds",
		"Last known round trip from this gateway to the site.",
		[]string{"site"}, false,
	},
	SiteStreams: {
		"clatter_site_streams",
		"Open streams of this gateway.",
		[]string{"direction"}, false,
	},
	SiteRequests: {
		"clatter_site_requests_total",
		"Commands, reads and watches at this gateway.",
		[]string{"result"}, false,
	},
	SiteMirrorSynced: {
		"clatter_site_mirror_synced",
		"0 during the first copy or a repair of a mirror that this node runs.",
		[]string{"site", "prefix"}, true,
	},
	SiteMirrorRefused: {
		"clatter_site_mirror_refused",
		"1 while a mirror keeps its copy from a source that may have lost data.",
		[]string{"site", "prefix"}, true,
	},
	SiteMirrorAge: {
		"clatter_site_mirror_age_seconds",
		"Time since the source confirmed a mirror that this node runs.",
		[]string{"site", "prefix"}, true,
	},

	APIRequests: {
		"clatter_api_requests_total",
		"Calls of this node's API that have ended.",
		[]string{"method", "outcome"}, false,
	},
	APIOpen: {
		"clatter_api_open",
		"What callers of this node's API have open.",
		[]string{"kind"}, false,
	},
	APIBytes: {
		"clatter_api_bytes",
		"What the large messages of this node's API hold of their memory budgets.",
		[]string{"kind"}, false,
	},
	APIProblems: {
		"clatter_api_problems_total",
		"API calls without credentials or beyond a limit, sessions that expired in use, and hung workers.",
		[]string{"kind"}, false,
	},

	TwoPhaseInDoubt: {
		"clatter_twophase_in_doubt",
		"Prepared branches that this recoverer cannot finish.",
		[]string{"coordinator", "participant"}, true,
	},
	TwoPhaseLost: {
		"clatter_twophase_lost",
		"Branches of committed transactions that have not committed and never will.",
		[]string{"coordinator", "participant"}, true,
	},
	TwoPhaseUnreachable: {
		"clatter_twophase_unreachable",
		"1 while this recoverer cannot examine the participant.",
		[]string{"coordinator", "participant"}, true,
	},

	Shards: {
		"clatter_shards",
		"Shards that this node owns or is about to own.",
		[]string{"group", "state"}, false,
	},
	ShardsWaiting: {
		"clatter_shards_waiting",
		"Shards that are assigned to no running node.",
		[]string{"group"}, true,
	},
	ShardStarts: {
		"clatter_shard_starts_total",
		"Calls of shards' functions on this node.",
		[]string{"group"}, false,
	},
	ShardFailures: {
		"clatter_shard_failures_total",
		"Errors and panics of shards' functions on this node.",
		[]string{"group"}, false,
	},
}

// Sample is one series of a metric.
type Sample struct {
	ID     ID
	Labels []string
	Value  float64
}
