package matrix

import (
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "api_queues",
		packages: []string{"node/api"},
		workload: func(name string) program { return useQueues(name, startAPIWorkers) },
		drains:   "not-lost",
		promises: queuePromises,
	})
}

func startAPIWorkers(p *process, name string, _ *workqueue.Queue[string], handle workqueue.Handler[string]) error {
	a, err := newAPICaller(p)
	if err == nil {
		a.work(name, handle)
		a.work(name, handle)
	}
	return err
}
