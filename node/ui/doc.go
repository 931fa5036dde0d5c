// Package ui is a web dashboard for a cluster: nodes and quorum, locks, elections, sessions,
// queues, sagas, keys and events. It is an [http.Handler] that you mount on a server of your own:
//
//	mux.Handle("/clatter/", ui.Handler(n, ui.Config{}))
//
// The pages are embedded, update every second and request nothing from other hosts.
//
// By default the dashboard is read-only, hides values and payloads, and needs a random key of the process.
// When it refuses a visitor, it logs a [Link] that has the key. [Config.Authorize] replaces the key with your
// own authentication, and enables values and actions.
//
// # Requests
//
// The pages poll, so no response stays open and [http.Server.Shutdown] does not wait for them. A page
// that is slow to load refreshes less often, down to every 10 s, and a hidden tab makes no requests.
// The JSON below _clatter/ is private to the pages; scripts should use the command line or Node.Handler.
//
// An action is a JSON POST that must pass [http.CrossOriginProtection]. On plain HTTP behind a proxy, its Origin
// may also match X-Forwarded-Host, or a Host without a port. The content security policy
// allows no inline script or style and no framing, and names are only ever shown as text.
//
// The texts of a task search travel in the header Clatter-Search, because proxies log URLs. Behind a proxy that
// drops it, a search by key or ID uses the URL, and a search by error or payload fails.
//
// The pages need a browser from 2024 or later. They work by keyboard, and "/" moves to the search field.
//
// # Limits
//
//   - A list reads 50 rows at a time, or 25 tasks. Only a task search that finds little reads through
//     the queue, in steps of 10,000 tasks. Volatile tasks are counted but not listed.
//   - The wait graph shows the 8 longest queues. The topology and the steal matrix show 16 nodes.
//   - Charts keep 300 samples, one a second. Rates and quantiles cover the last 5 s. Tasks are summed
//     over the 100 deepest durable queues and this node's volatile queues.
//   - A queue's charts also cover an hour in steps of 15 s, and a day in steps of 5 minutes. They are kept
//     in memory for 300 queues, which takes at most 6 MiB. Set [Config.Record] to record them without
//     visitors. Failed attempts are counted for durable queues.
//   - The history keeps 20 terms for each of 500 elections. It samples the 100 most contended and those
//     on an open page. Terms between two samples are only counted.
//   - The last 1,000 events are kept, and a search shows the newest 200.
//   - The doctor's findings are renewed every 10 s, and at once when a node fails or the leader changes.
package ui
