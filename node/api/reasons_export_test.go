package api

import "slices"

// Reasons returns every reason that an error can have.
func Reasons() []string {
	all := []string{"unknown"}
	for _, r := range refusals {
		all = append(all, r.reason)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
