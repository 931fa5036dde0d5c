// Package servicefile registers and checks the services that an agent's file lists. docs/guides/services.md has
// the format.
package servicefile

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
	"github.com/clatter-go/clatter/node/service"
)

// Services are the instances of a file, by name and address.
type Services map[string]entry

type entry struct {
	line int
	spec
}

// spec has no functions, so that two can be compared.
type spec struct {
	instance service.Instance
	checks   []check
}

type check struct {
	tcp, http      string
	every, timeout time.Duration
	fall, rise     int
}

func (s *spec) probes() (all []service.Check) {
	for _, c := range s.checks {
		probe := service.TCP(c.tcp)
		if c.http != "" {
			probe = service.HTTP(c.http)
		}
		probe.Every, probe.Timeout, probe.Fall, probe.Rise = c.every, c.timeout, c.fall, c.rise
		all = append(all, probe)
	}
	return all
}

// Parse reads a file, and refuses an entry that no node could register.
func Parse(text string) (Services, error) {
	all := Services{}
	return all, conffile.Parse(text, "services", func(list conffile.Value) error {
		return list.Each(func(v conffile.Value) error {
			e := entry{line: v.Line()}
			if err := e.read(v); err != nil {
				return err
			}
			key := strings.ToLower(e.instance.Name + " at " + e.instance.Addr)
			if first, repeated := all[key]; repeated {
				return v.Errorf("%s is already on line %d", key, first.line)
			}
			all[key] = e
			return nil
		})
	})
}

func (s *spec) read(v conffile.Value) error {
	in := &s.instance
	var checks *conffile.Value
	err := v.Fields(conffile.Fields{
		"name":     s.validated(conffile.Into(&in.Name, asText)),
		"addr":     s.validated(conffile.Into(&in.Addr, asText)),
		"wan_addr": s.validated(conffile.Into(&in.WANAddr, asText)),
		"tags":     s.validated(conffile.ListInto(&in.Tags, asText)),
		"weight":   s.validated(conffile.Into(&in.Weight, positive)),
		"meta":     s.validated(s.readMeta),
		"checks":   func(list conffile.Value) error { checks = &list; return nil },
	})
	switch {
	case err != nil:
		return err
	case in.Name == "" || in.Addr == "":
		return v.Errorf("a service needs a name and an addr")
	case checks == nil:
		return v.Errorf("service %s has no checks: add one, or write checks: [] to count it as healthy while the agent runs", in.Name)
	}
	return checks.Each(s.validated(s.readCheck))
}

// validated has the catalogue judge s after read, so that an error has the line of its cause.
func (s *spec) validated(read func(conffile.Value) error) func(conffile.Value) error {
	return func(v conffile.Value) error {
		if err := read(v); err != nil {
			return err
		}
		in := s.instance
		in.Name, in.Addr = cmp.Or(in.Name, "a"), cmp.Or(in.Addr, "a:1") // they may come later
		if err := service.Validate(in, s.probes()...); err != nil {
			return v.Errorf("%w", err)
		}
		return nil
	}
}

func (s *spec) readMeta(v conffile.Value) error {
	s.instance.Meta = map[string]string{}
	return v.Pairs(func(name string, _, value conffile.Value) (err error) {
		s.instance.Meta[name], err = value.Text()
		return err
	})
}

func (s *spec) readCheck(v conffile.Value) error {
	var c check
	err := v.Fields(conffile.Fields{
		"tcp":     conffile.Into(&c.tcp, asText),
		"http":    conffile.Into(&c.http, asText),
		"every":   conffile.Into(&c.every, setting.PositiveDuration),
		"timeout": conffile.Into(&c.timeout, setting.PositiveDuration),
		"fall":    conffile.Into(&c.fall, positive),
		"rise":    conffile.Into(&c.rise, positive),
	})
	if err == nil && (c.tcp == "") == (c.http == "") {
		return v.Errorf("a check needs either tcp: HOST:PORT or http: URL")
	}
	s.checks = append(s.checks, c)
	return err
}

func asText(text string) (string, error) { return text, nil }

// positive refuses 0, which the catalogue would take for the default.
func positive(text string) (int, error) {
	n, err := setting.Int(text)
	if err != nil || n < 1 {
		return 0, errors.New("use a whole number from 1")
	}
	return n, nil
}
