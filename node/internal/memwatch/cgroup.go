package memwatch

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// The file system types of the two versions of cgroups. A hybrid host has both.
const (
	cgroupV1 = "cgroup"
	cgroupV2 = "cgroup2"
)

// mountEscapes undoes the escapes in the paths of mountinfo. Those of /proc/self/cgroup have none.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// cgroupLimit returns the lowest memory limit of this process's cgroup and its parents, or 0 if it finds none below root.
func cgroupLimit(root fs.FS) int64 {
	var limits []int64
	for _, line := range readLines(root, "/proc/self/cgroup") {
		hierarchy, rest, _ := strings.Cut(line, ":")
		controllers, group, ok := strings.Cut(rest, ":") // the group may have further colons

		switch {
		case ok && hierarchy == "0":
			limits = append(limits, limitsV2(root, group)...)
		case ok && listsMemory(controllers):
			limits = append(limits, limitsV1(root, group)...)
		}
	}

	limits = slices.DeleteFunc(limits, func(n int64) bool { return n <= 0 || n >= noLimit })
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// limitsV2 includes memory.high, because without swap the kernel throttles a process above it until it stalls.
func limitsV2(root fs.FS, group string) []int64 {
	var limits []int64
	for _, at := range locate(root, cgroupV2, group) {
		dir := at.mountPoint
		for name := range strings.SplitSeq(at.below, "/") { // the first name is empty, and stands for the mount point
			dir = path.Join(dir, name)
			limits = append(limits, readNumber(root, dir+"/memory.max", ""), readNumber(root, dir+"/memory.high", ""))
		}
	}
	return limits
}

// limitsV1 takes the parents' limit from memory.stat, since only the kernel knows whether it applies.
func limitsV1(root fs.FS, group string) []int64 {
	var limits []int64
	for _, at := range locate(root, cgroupV1, group) {
		dir := at.mountPoint + at.below
		limits = append(limits, readNumber(root, dir+"/memory.limit_in_bytes", ""), readNumber(root, dir+"/memory.stat", "hierarchical_memory_limit "))
	}
	return limits
}

// location is where a mount shows a cgroup.
type location struct {
	mountPoint string
	below      string // empty, or a path that begins with a slash
}

// locate returns every mount that shows group, because one may be covered or show fewer parents than another.
func locate(root fs.FS, fsType, group string) []location {
	var found []location
	for _, line := range readLines(root, "/proc/self/mountinfo") {
		// ID PARENT DEVICE ROOT MOUNTPOINT OPTIONS... - TYPE SOURCE OPTIONS, where SOURCE may be empty.
		before, after, _ := strings.Cut(line, " - ")
		mount, super := strings.Split(before, " "), strings.Split(after, " ")
		if len(mount) < 5 || len(super) < 3 || super[0] != fsType {
			continue
		}
		if fsType == cgroupV1 && !listsMemory(super[2]) {
			continue
		}

		top := strings.TrimSuffix(mountEscapes.Replace(mount[3]), "/")
		below, inside := strings.CutPrefix(group+"/", top+"/")
		if inside && !strings.HasPrefix(below, "../") { // a group outside the cgroup namespace begins with /..
			found = append(found, location{mountPoint: mountEscapes.Replace(mount[4]), below: strings.TrimRight("/"+below, "/")})
		}
	}
	return found
}

func listsMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// readNumber returns the number that follows prefix on a line of the file, or 0.
func readNumber(root fs.FS, file, prefix string) int64 {
	for _, line := range readLines(root, file) {
		text, found := strings.CutPrefix(line, prefix)
		if n, err := strconv.ParseInt(text, 10, 64); found && err == nil {
			return n
		}
	}
	return 0
}

// readLines returns nil for a file that cannot be read, so that the other files still count.
func readLines(root fs.FS, file string) []string {
	text, err := fs.ReadFile(root, strings.TrimPrefix(path.Clean(file), "/"))
	if err != nil {
		return nil
	}
	return strings.Split(string(text), "\n")
}
