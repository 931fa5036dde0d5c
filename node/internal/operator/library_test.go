package operator

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLibraryVersionIsThatOfTheCodeInTheProgram(t *testing.T) {
	t.Parallel()
	service := func(replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{
			Main: debug.Module{Path: "example.com/service", Version: "v9.0.0"},
			Deps: []*debug.Module{
				{Path: modulePath + "/node/otelclatter", Version: "v0.4.0"},
				{Path: modulePath, Version: "v0.5.0", Replace: replace},
			},
		}
	}
	for want, info := range map[string]*debug.BuildInfo{
		"v0.5.0":                  service(nil),
		"v0.5.1":                  service(&debug.Module{Path: modulePath, Version: "v0.5.1"}),
		"(devel)":                 service(&debug.Module{Path: "../clatter", Version: "(devel)"}),
		"example.com/fork@v1.0.0": service(&debug.Module{Path: "example.com/fork", Version: "v1.0.0"}),
		"v0.6.0":                  {Main: debug.Module{Path: modulePath, Version: "v0.6.0"}},
		"":                        {},
	} {
		require.Equal(t, want, libraryVersionIn(info))
	}
}
