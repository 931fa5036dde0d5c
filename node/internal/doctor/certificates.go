package doctor

import (
	"maps"
	"slices"
)

// checkCertificates reports the certificates that are not valid or expire soon, once for each cause.
func (e *examination) checkCertificates() {
	const renew = "A node reloads certificate files by itself, and needs a restart only for a certificate that its program has loaded."
	invalid, expiring := map[string][]string{}, map[string][]string{} // nodes by cause
	for _, v := range e.views {
		for name, c := range v.Certificates {
			if name == "certificate" {
				name = "certificate for the API"
			}
			if cause := name + " that needs renewal: " + c.Problem; c.Remaining == 0 {
				invalid[cause] = append(invalid[cause], v.name)
			} else if c.Problem != "" {
				expiring[cause] = append(expiring[cause], v.name)
			}
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(invalid))[:min(len(invalid), maxRepeats)] {
		e.report(Error, "certificate_invalid",
			"Check the clock, and renew the certificate before any restart, because only open connections still work. "+renew,
			"%s running with a %s.", namesAre(invalid[cause]), cause)
	}
	for _, cause := range slices.Sorted(maps.Keys(expiring))[:min(len(expiring), maxRepeats)] {
		e.report(Warning, "certificate_expiring", "Renew the certificate. "+renew, "%s running with a %s.", namesAre(expiring[cause]), cause)
	}
}
