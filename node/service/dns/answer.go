package dns

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/clatter-go/clatter/node/service"
)

const (
	zone = "clatter."
	// addrDomain has a name for every IP address, because the target of an SRV record is a name.
	addrDomain = "addr." + zone
	ttl        = 1
	// loadTimeout limits the wait for a service that has not been read yet.
	loadTimeout = 1500 * time.Millisecond
)

// answer fills in m's code and records.
func answer(ctx context.Context, c *service.Catalog, q dns.Question, m *dns.Msg) {
	host := strings.ToLower(q.Name)
	if q.Qclass != dns.ClassINET && q.Qclass != dns.ClassANY || !dns.IsSubDomain(zone, host) || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		m.Rcode = dns.RcodeRefused
		return
	}
	switch name, tag, isService := parseName(host); {
	case host == zone && q.Qtype == dns.TypeSOA:
		m.Answer = []dns.RR{soa()}
	case host == zone || host == addrDomain || host == service.Domain+"." || host == "_tcp."+service.Domain+".":
		// These have no records, but NXDOMAIN would tell resolvers that nothing is below them.
	case isService:
		instances, err := lookup(ctx, c, name, tag)
		if err != nil {
			m.Rcode = dns.RcodeServerFailure
			return
		}
		if len(instances) == 0 {
			m.Rcode = dns.RcodeNameError
		}
		addInstances(m, q, instances)
	default:
		raw, err := hex.DecodeString(strings.TrimSuffix(host, "."+addrDomain))
		if ip, ok := netip.AddrFromSlice(raw); err != nil || !ok {
			m.Rcode = dns.RcodeNameError
		} else if rr := address(q.Name, ip); wants(q, rr) {
			m.Answer = []dns.RR{rr}
		}
	}
	m.Authoritative = true
	if len(m.Answer) == 0 {
		m.Ns = []dns.RR{soa()} // limits how long the absence is cached
	}
}

// parseName accepts [tag.]name and _name._tag under the service domain. The tag _tcp means none.
func parseName(host string) (name, tag string, ok bool) {
	name, tag, ok = service.ParseHost(host)
	if strings.HasPrefix(name, "_") && strings.HasPrefix(tag, "_") {
		if name, tag = tag[1:], name[1:]; tag == "tcp" || tag == "udp" {
			tag = ""
		}
	}
	return name, tag, ok
}

func lookup(ctx context.Context, c *service.Catalog, name, tag string) ([]service.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	if exists, err := c.Exists(ctx, name); !exists {
		return nil, err
	}
	instances, err := c.Lookup(ctx, name, service.Tag(tag), service.Nearest())
	rand.Shuffle(len(instances), func(i, j int) { instances[i], instances[j] = instances[j], instances[i] })
	return instances, err
}

// addInstances adds the records that q asks for. An instance with a host name has only an SRV record.
func addInstances(m *dns.Msg, q dns.Question, instances []service.Instance) {
	seen := map[netip.Addr]bool{}
	for _, in := range instances {
		host, portText, err := net.SplitHostPort(in.Addr)
		port, portErr := strconv.ParseUint(portText, 10, 16)
		if err != nil || portErr != nil {
			continue
		}
		ip, err := netip.ParseAddr(host)
		isNewIP := err == nil && !seen[ip]
		seen[ip] = true
		if q.Qtype != dns.TypeSRV {
			if rr := address(q.Name, ip); isNewIP && wants(q, rr) {
				m.Answer = append(m.Answer, rr)
			}
			continue
		}
		target := host + "."
		if err == nil {
			target = hex.EncodeToString(ip.AsSlice()) + "." + addrDomain
		}
		m.Answer = append(m.Answer, &dns.SRV{Hdr: header(q.Name, dns.TypeSRV), Priority: 1, Weight: uint16(in.Weight), Port: uint16(port), Target: target})
		if isNewIP {
			m.Extra = append(m.Extra, address(target, ip))
		}
	}
}

func wants(q dns.Question, rr dns.RR) bool {
	return q.Qtype == rr.Header().Rrtype || q.Qtype == dns.TypeANY
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

func address(name string, ip netip.Addr) dns.RR {
	if ip.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA), A: ip.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: ip.AsSlice()}
}

func soa() dns.RR {
	return &dns.SOA{Hdr: header(zone, dns.TypeSOA), Ns: "ns." + zone, Mbox: "hostmaster." + zone, Serial: 1, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: ttl}
}
