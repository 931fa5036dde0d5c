package conffile

import "time"

// Validity is the state of a certificate in use, together with its authorities.
type Validity struct {
	Remaining time.Duration `json:"remaining"`         // 0 if it is not valid
	Problem   string        `json:"problem,omitempty"` // set if it is not valid, or expires soon
}

// TrackValidity adds a certificate, from the first call of report on.
func (f *Files) TrackValidity(name string) (report func(Validity), untrack func()) {
	last := new(Validity)
	report = func(v Validity) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.certificates == nil {
			f.certificates = map[*Validity]string{}
		}
		*last, f.certificates[last] = v, name
	}
	return report, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.certificates, last)
	}
}

// Certificates returns the certificates by name. Of several with one name, the first to expire counts.
func (f *Files) Certificates() map[string]Validity {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := map[string]Validity{}
	for v, name := range f.certificates {
		if other, ok := all[name]; !ok || v.Remaining < other.Remaining {
			all[name] = *v
		}
	}
	return all
}
