// Package ui is a web dashboard for a cluster: nodes and quorum, locks, elections, sessions,
// queues, sagas, keys and events. It is an [http.Handler] that you mount on a server of your own:
//
//	mux.Handle("/clatter/", ui.Handler(n, ui.Config{}))
//
// The pages are embedded, update every second and request nothing from other hosts.
//
// By default the dashboard is read-only and hides values and payloads. It still shows names of
// nodes, locks, queues and keys to everyone who can reach it, so put your own authentication in
// front of it. [Config.Authorize] enables values and actions.
package ui
