package operator

import (
	"runtime/debug"
	"sync"
)

const modulePath = "github.com/clatter-go/clatter"

// LibraryVersion returns the version of clatter's main module in this program. It is "(devel)" for
// a directory without a version, and "" if the program was built without module information.
var LibraryVersion = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return libraryVersionIn(info)
})

func libraryVersionIn(info *debug.BuildInfo) string {
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path != modulePath {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		switch {
		case m.Version == "" || m.Version == "(devel)":
			return "(devel)"
		case m.Path != modulePath: // a fork numbers its own versions
			return m.Path + "@" + m.Version
		}
		return m.Version
	}
	return ""
}
