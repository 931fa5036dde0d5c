package memwatch

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestTheLowestLimitOfTheCgroupAndItsParentsCounts(t *testing.T) {
	v2 := func(top, at string) string {
		return "30 23 0:26 " + top + " " + at + " rw shared:4 - cgroup2 cgroup2 rw\n"
	}
	v1 := func(top, at, controllers string) string {
		return "31 23 0:27 " + top + " " + at + " rw - cgroup cgroup rw," + controllers + "\n"
	}
	unified, legacy := v2("/", "/cg"), v1("/", "/cpu", "cpu")+v1("/", "/mem", "blkio,memory")
	const unlimitedV1 = "9223372036854771712"
	type files map[string]string

	for name, c := range map[string]struct {
		mounts, groups string
		files          files
		want           int64
	}{
		"high alone":        {unified, "0::/a", files{"cg/a/memory.max": "max", "cg/a/memory.high": "5"}, 5},
		"high below max":    {unified, "0::/a", files{"cg/a/memory.max": "9", "cg/a/memory.high": "5"}, 5},
		"high above max":    {unified, "0::/a", files{"cg/a/memory.max": "5", "cg/a/memory.high": "9"}, 5},
		"no limit":          {unified, "0::/a", files{"cg/a/memory.max": "max", "cg/a/memory.high": "max", "cg/a/memory.low": "5"}, 0},
		"parent":            {unified, "0::/a/b/c", files{"cg/a/memory.high": "5", "cg/a/b/c/memory.max": "9"}, 5},
		"sibling and child": {unified, "0::/a", files{"cg/b/memory.max": "5", "cg/a/b/memory.max": "5", "memory.max": "5"}, 0},
		"colons":            {unified, "0::/pod.slice:cri:1", files{"cg/pod.slice:cri:1/memory.max": "5"}, 5},
		"namespace":         {unified, "0::/", files{"cg/memory.max": "5"}, 5},
		"outside namespace": {unified, "0::/../a", files{"cg/memory.max": "5", "a/memory.max": "5"}, 0},
		"the host's mount":  {v2("/../..", "/host") + unified, "0::/a", files{"host/a/memory.max": "1", "cg/a/memory.max": "5"}, 5},
		"two mounts":        {v2("/a/b", "/own") + unified, "0::/a/b", files{"own/memory.max": "9", "cg/a/memory.max": "5"}, 5},
		"a similar name":    {v2("/a", "/cg"), "0::/ab", files{"cg/memory.max": "5", "cg/b/memory.max": "5"}, 0},
		"escapes":           {v2(`/a\134x2db`, `/c\040-\040g`), `0::/a\x2db/c`, files{"c - g/c/memory.max": "5"}, 5},
		"no source":         {"30 23 0:26 / /cg rw - cgroup2  rw", "0::/", files{"cg/memory.max": "5"}, 5},
		"malformed lines":   {"x\n - cgroup2\n" + unified, "x\n0:\n0::/", files{"cg/memory.max": "5", "cg/memory.high": "-1"}, 5},
		"no cgroups":        {"", "", nil, 0},

		"v1 with colons": {legacy, "3:cpu:/b\n2:blkio,memory:/a:1", files{"mem/a:1/memory.limit_in_bytes": "5", "mem/b/memory.limit_in_bytes": "1"}, 5},
		"v1 unlimited":   {legacy, "2:memory:/a", files{"mem/a/memory.limit_in_bytes": unlimitedV1, "mem/a/memory.soft_limit_in_bytes": "5"}, 0},
		"v1 parent":      {legacy, "2:memory:/a", files{"mem/a/memory.limit_in_bytes": "9", "mem/a/memory.stat": "rss 1\nhierarchical_memory_limit 5"}, 5},
		"v1 container":   {v1("/docker/1", "/mem", "memory"), "2:memory:/docker/1", files{"mem/memory.limit_in_bytes": "5"}, 5},
		"hybrid":         {unified + legacy, "2:memory:/a\n0::/a", files{"mem/a/memory.limit_in_bytes": "5"}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			root := fstest.MapFS{"proc/self/mountinfo": {Data: []byte(c.mounts)}, "proc/self/cgroup": {Data: []byte(c.groups + "\n")}}
			for file, text := range c.files {
				root[file] = &fstest.MapFile{Data: []byte(text + "\n")}
			}

			require.Equal(t, c.want, cgroupLimit(root))
		})
	}
}
