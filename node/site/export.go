package site

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/textfile"
	"github.com/clatter-go/clatter/node/service"
)

// All, as an element of a list in [Export], stands for every name.
const All = "*"

// Export is what a site allows all other sites to do. Everything else is [ErrNotExported], and so is
// all administration: revoking, running tasks, queue settings, limits and backups.
type Export struct {
	// Read lists prefixes of keys that may be read and watched.
	Read []string
	// Write lists prefixes of keys, locks, elections and counters that may be read and changed.
	Write []string
	// Queues lists the durable queues whose tasks may be submitted, awaited and cancelled.
	Queues []string
	// Services lists the services that may be looked up.
	Services []string
}

// normalized returns a copy, and reports the elements that cannot be meant as they would be read.
func (e Export) normalized(bad func(field, format string, args ...any)) Export {
	services := make([]string, len(e.Services))
	for i, name := range e.Services {
		services[i] = normalName(name)
		if services[i] != All && !isLabel(services[i]) {
			bad("Export.Services", "%s: %s, one name in each element, or %q for all", display.Quote(name), labelRule, All)
		}
	}
	names := func(field, advice string, list []string) []string {
		for _, name := range list {
			switch {
			case name == "":
				bad(field, "an element is empty, as from an unset variable: remove it, or use %q to export everything", All)
			case textfile.Trim(name) != name:
				bad(field, "%s begins or ends with white space or an invisible character", display.Quote(name))
			case name != All && strings.Contains(name, All):
				bad(field, "%s: patterns are not supported: %s", display.Quote(name), advice)
			}
		}
		return slices.Clone(list)
	}
	const prefix = `give a prefix, such as "config/"`
	return Export{
		Read: names("Export.Read", prefix, e.Read), Write: names("Export.Write", prefix, e.Write),
		Queues: names("Export.Queues", "give the whole name of each queue", e.Queues), Services: services,
	}
}

// The operations that can be exported at all.
var (
	exportableOps = []command.Op{
		command.OpOpenSession, command.OpKeepAlive, command.OpCloseSession, command.OpAcknowledge,
		command.OpAcquire, command.OpCancelWait, command.OpRelease, command.OpAnnounce, command.OpDowngrade,
		command.OpTxn, command.OpTurn, command.OpReserve, command.OpDelete, command.OpAdd, command.OpSwapCounter, command.OpIDBlock,
		command.OpSubmit, command.OpCancelTask, command.OpCloseGroup,
	}
	exportableQueries = []command.QueryKind{
		command.QueryLock, command.QueryWait, command.QuerySession, command.QueryKey, command.QueryScan, command.QueryChildren,
		command.QueryRange, command.QueryHistory, command.QueryCounter, command.QueryTask, command.QueryVersion, command.QueryTurn,
		command.QueryTTL, command.QueryExpiries,
	}
)

// check returns why site does not export r, or nil. It does not look at sessions. filter is set for a
// scan or watch of the whole service catalogue, whose answer must be cut down to the exported services.
func (e *Export) check(site string, r *permit.Request) (filter bool, err error) {
	refuse := func(format string, args ...any) (bool, error) {
		return false, fmt.Errorf("%w by site %s: %s", ErrNotExported, site, fmt.Sprintf(format, args...))
	}

	switch {
	case r.Op == command.OpQueue:
		return refuse("only its own nodes can set a queue's limits and retention: open the queue with a zero Config")
	case r.Op != 0 && !slices.Contains(exportableOps, r.Op), r.Query != 0 && !slices.Contains(exportableQueries, r.Query):
		return refuse("only its own nodes can make this kind of call")
	case r.Releases: // a hold must be able to end, also through a gateway that exports less
		return false, nil
	}

	for _, a := range r.Accesses {
		allowed, field := e.allows(a)
		switch {
		case a.Kind == permit.Key && a.Action != permit.Read && strings.HasPrefix(a.Name, service.Prefix+GatewayService+"/"):
			return refuse("only its own gateways can register the service %s", GatewayService)
		case allowed:
		case r.Op == 0 && (r.Query == 0 || r.Query == command.QueryScan) && a == wholeCatalogue:
			filter = true
		case field == "":
			return refuse("only its own nodes can %s a %s", a.Action, a.Kind)
		case field == "Services":
			name, _, _ := strings.Cut(strings.TrimPrefix(a.Name, service.Prefix), "/")
			return refuse("read of service %s is outside its Export.Services", display.Quote(name))
		default:
			return refuse("%s of %s %s is outside its Export.%s", a.Action, a.Kind, display.Quote(a.Name), field)
		}
	}
	return filter, nil
}

var wholeCatalogue = permit.Access{Action: permit.Read, Kind: permit.Key, Name: service.Prefix, Prefix: true}

// allows reports whether a is exported, and which field would export it; "" if none can.
func (e *Export) allows(a permit.Access) (ok bool, field string) {
	if a.Action != permit.Read && a.Action != permit.Write {
		return false, ""
	}
	switch a.Kind {
	case permit.OnceKey:
		return true, ""
	case permit.Queue:
		return slices.Contains(e.Queues, All) || (!a.Prefix && slices.Contains(e.Queues, a.Name)), "Queues"
	case permit.Lock, permit.Election, permit.Counter:
		return under(e.Write, a.Name), "Write"
	case permit.Key:
		if ok := under(e.Write, a.Name); ok || a.Action == permit.Write {
			return ok, "Write"
		}
		if strings.HasPrefix(a.Name, service.Prefix) {
			return under(e.Read, a.Name) || e.lists(a.Name), "Services"
		}
		return under(e.Read, a.Name), "Read"
	}
	return false, ""
}

func under(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return p == All || strings.HasPrefix(name, p) })
}

// lists reports whether a key or prefix under service.Prefix lies within an exported service.
func (e *Export) lists(key string) bool {
	name, _, whole := strings.Cut(strings.TrimPrefix(key, service.Prefix), "/")
	return slices.Contains(e.Services, All) || (whole && slices.Contains(e.Services, name))
}

// filterPage removes the services that are not exported from a page of the whole catalogue.
func (e *Export) filterPage(body []byte) ([]byte, error) {
	var page command.KeyList
	if err := command.Decode(body, &page); err != nil {
		return nil, err
	}
	hidden := func(entry command.KeyEntry) bool { return !e.lists(entry.Key) }
	page.Entries, page.Gone = slices.DeleteFunc(page.Entries, hidden), slices.DeleteFunc(page.Gone, hidden)
	if page.After != "" && !e.lists(page.After) { // it names a hidden service: skip to the next exported one
		const end = service.Prefix + "\x7f"
		next := end
		for _, name := range e.Services {
			if start := service.Prefix + name + "/"; start > page.After {
				next = min(next, start)
			}
		}
		page.After, page.More = next, page.More && next != end
	}
	return command.Encode(&page), nil
}
