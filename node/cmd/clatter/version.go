package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

func init() { register(versionCommand) }

// versionInfo is the output of "clatter version".
type versionInfo struct {
	Version        string         `json:"version"`
	Go             string         `json:"go"`
	BuildLevel     int            `json:"build_level"`
	ClusterVersion int            `json:"cluster_version,omitempty"`
	BuildLevels    map[string]int `json:"build_levels,omitempty"` // of the live members

	// LibraryVersions has those of the live members that report one.
	LibraryVersions map[string]string `json:"library_versions,omitempty"`
}

// programVersion is the module version that go install has recorded.
func programVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}

func versionCommand(a *app) *cobra.Command {
	var clientOnly bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show the versions of this program and of the cluster",
		Long: `Show the version of this program. If an address is set, also show the cluster
version and, for each member, its version of the library and its build level,
which is the highest cluster version it supports.

The library version ("library_versions" in JSON) is missing for a member that does not
answer, and under a policy if you lack the permission monitor.
A commit without a tag has a Go pseudo-version, and a module that is replaced by a
directory shows (devel).`,
		GroupID: groupOperate,
		RunE: func(cmd *cobra.Command, _ []string) error {
			info := versionInfo{Version: programVersion(), Go: runtime.Version(), BuildLevel: version.Newest}
			own := newTable()
			own.add("clatter", fmt.Sprintf("%s (%s, build level %d)", info.Version, info.Go, info.BuildLevel))
			if clientOnly || len(a.seeds()) == 0 {
				return a.print(info, own)
			}
			n, err := a.connectAtAnyVersion(cmd.Context())
			var raft node.Status
			if err == nil {
				raft, err = a.doctor(n).RaftStatus(cmd.Context())
			}
			if err != nil {
				_ = a.print(info, own) // the other error matters more
				return err
			}
			info.ClusterVersion, info.BuildLevels = raft.ClusterVersion, map[string]int{}
			own.add("Cluster version", unlessZero(info.ClusterVersion))
			members := a.doctor(n).Members(raft)
			info.LibraryVersions = a.doctor(n).LibraryVersions(cmd.Context(), members)
			levels := newTable("NODE", "BUILD LEVEL", "LIBRARY")
			for _, m := range members {
				if m.Up() {
					info.BuildLevels[m.Name] = m.BuildLevel
					levels.add(m.Name, unlessZero(m.BuildLevel), info.LibraryVersions[m.Name])
				}
			}
			return a.print(info, own, levels)
		},
	}
	cmd.Flags().BoolVar(&clientOnly, "client", false, "do not connect to a cluster")
	cmd.AddCommand(&cobra.Command{
		Use:   "finalize",
		Short: "End an upgrade by raising the cluster version",
		Long: `End an upgrade: raise the cluster version to the build level of this program.

It cannot be undone, and older builds cannot join afterwards, so take a backup first.
It is refused while a member runs an older build, or a voter or standby is down.`,
		Args: cobra.NoArgs,
		RunE: a.streaming(a.finalize),
	})
	return cmd
}

func (a *app) finalize(ctx context.Context, n *node.Node, _ []string) error {
	raft, err := a.doctor(n).RaftStatus(ctx)
	if err != nil {
		return err
	}
	if raft.ClusterVersion < version.Newest {
		if err := a.confirm(ctx, "Raise the cluster version from %d to %d, which rules out a rollback", raft.ClusterVersion, version.Newest); err != nil {
			return err
		}
		ctx, cancel := a.boundedBy(ctx, time.Minute)
		defer cancel()
		if err := n.Admin().Finalize(ctx); err != nil {
			return err
		}
	}
	return a.printLine(map[string]int{"cluster_version": version.Newest}, "the cluster is at version %d", version.Newest)
}
