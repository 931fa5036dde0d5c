package bootstrap

import "net/netip"

// forwardingRoster is a Roster that knows where seeds lead; see membership.List.Forwards.
type forwardingRoster interface {
	Forwards() map[netip.AddrPort][]netip.AddrPort
}

// forwards returns the current value of founding.Rules.Forwards.
func (f *Bootstrapper) forwards() map[string][]string {
	roster, ok := f.cfg.Roster.(forwardingRoster)
	if !ok {
		return nil
	}
	all := map[string][]string{}
	for seed, addrs := range roster.Forwards() {
		for _, addr := range addrs {
			all[seed.String()] = append(all[seed.String()], addr.String())
		}
	}
	return all
}
