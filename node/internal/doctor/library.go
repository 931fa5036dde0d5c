package doctor

import "context"

// LibraryVersions asks the live members for their version of the library, and returns it by name.
// A member is left out if it does not answer, refuses to, or reports no version.
func (d *Doctor) LibraryVersions(ctx context.Context, members []Member) map[string]string {
	names := (&Survey{Members: members}).Names(Member.Up)
	views, versions := d.askAll(ctx, names, ""), map[string]string{}
	for range names {
		if v := <-views; v.LibraryVersion != "" {
			versions[v.name] = v.LibraryVersion
		}
	}
	return versions
}
