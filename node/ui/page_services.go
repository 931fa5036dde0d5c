package ui

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/clatter-go/clatter/node/service"
)

type serviceRow struct {
	Name      string   `json:"name"`
	Healthy   int      `json:"healthy"`
	Unhealthy int      `json:"unhealthy"`
	Nodes     int      `json:"nodes"`
	Tags      []string `json:"tags"`
}

const listedTags = 8

func (d *dashboard) services(ctx context.Context, r request) (any, error) {
	names, err := d.catalog().Names(ctx)
	if err != nil {
		return nil, err
	}
	v := list[serviceRow]{Total: len(names)}
	prefix := strings.ToLower(strings.TrimSpace(r.Get("prefix")))
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) || name <= r.Get("after") })
	if len(names) > pageSize {
		names, v.Next = names[:pageSize], names[pageSize-1]
	}
	// Without a quorum the first lookup of each name takes a second.
	v.Rows = make([]serviceRow, len(names))
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() {
			var instances []service.Instance
			instances, errs[i] = d.catalog().Lookup(ctx, name, service.Unhealthy())
			v.Rows[i] = serviceRowOf(name, instances)
		})
	}
	wg.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return nil, errs[i]
	}
	return v, nil
}

func serviceRowOf(name string, instances []service.Instance) serviceRow {
	row, nodes := serviceRow{Name: name}, map[string]bool{}
	for _, in := range instances {
		if in.Healthy {
			row.Healthy++
		}
		nodes[in.Node] = true
		row.Tags = append(row.Tags, in.Tags...)
	}
	slices.Sort(row.Tags)
	row.Unhealthy, row.Nodes, row.Tags = len(instances)-row.Healthy, len(nodes), first(slices.Compact(row.Tags), listedTags)
	return row
}

type instanceRow struct {
	service.Instance
	ID       string `json:"id"`
	Draining bool   `json:"draining,omitempty"`
}

type serviceView struct {
	list[instanceRow]
	Unhealthy int `json:"unhealthy"`
}

func (d *dashboard) service(ctx context.Context, r request) (any, error) {
	// Exists comes first, so that arbitrary names start no watches.
	if exists, err := d.catalog().Exists(ctx, r.Get("name")); !exists {
		return serviceView{}, err
	}
	instances, err := d.catalog().Lookup(ctx, r.Get("name"), service.Unhealthy())
	if err != nil {
		return nil, err
	}
	v := serviceView{Total: len(instances)}
	for _, in := range instances {
		if !in.Healthy {
			v.Unhealthy++
		}
		switch id := in.Node + "/" + in.Addr; {
		case id <= r.Get("after") || (in.Healthy && r.Get("health") == "unhealthy"):
		case len(v.Rows) == pageSize:
			v.Next = v.Rows[pageSize-1].ID
		default:
			v.Rows = append(v.Rows, instanceRow{r.visibleInstance(in), id, in.Draining()})
		}
	}
	return v, nil
}

// visibleInstance hides what the application wrote: the metadata, and the text of a probe's error
// or of a drain.
func (r request) visibleInstance(in service.Instance) service.Instance {
	if !r.readValues {
		in.Meta = nil
		if !in.NodeDown() {
			in.Reason = ""
		}
	}
	return in
}
