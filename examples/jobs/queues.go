package main

import (
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// The web server and the worker share the name, payload type and settings of each queue.

type email struct{ To string }

type thumbnail struct{ Image string }

var settings = workqueue.Config{MaxAttempts: 3, Timeout: 10 * time.Minute}

func openEmails(n *node.Node) (*workqueue.Queue[email], error) {
	return workqueue.Open[email](n, "emails", settings)
}

func openThumbnails(n *node.Node) (*workqueue.Queue[thumbnail], error) {
	return workqueue.Open[thumbnail](n, "thumbnails", settings)
}

// The payload of a summary is the time of its tick.
func openSummaries(n *node.Node) (*workqueue.Queue[time.Time], error) {
	return workqueue.Open[time.Time](n, "summaries", settings)
}
