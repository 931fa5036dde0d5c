package supervise

import "golang.org/x/sys/unix"

func processes() (all []process) {
	table, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // without it, only the process group is known
	for i := range table {
		p := &table[i]
		all = append(all, process{id{int(p.Proc.P_pid), p.Proc.P_starttime.Nano()}, int(p.Eproc.Ppid), int(p.Eproc.Pgid)})
	}
	return all
}
