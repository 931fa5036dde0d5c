# Nodes that the kernel slows down or freezes.

# cpu:PERCENT gives each node this share of a processor. The other nodes keep their locks when the leader crashes.
case_cpu() {
	local node leader
	plain_disks ext4
	use_cgroups
	for node in a b c; do
		echo $(($1 * 1000)) 100000 >$GROUP/$node/cpu.max
	done
	start a b c
	healthy
	for node in a b c; do
		expect ok ask $node lock/$node
	done
	keep_writing a
	sleep 4

	leader=$(ask a leader)
	crash $leader
	sleep 12
	for node in $(others $leader); do
		expect true ask $node holds/$node
	done

	start $leader
	healthy
	nothing_lost
	expect 'nr_throttled [1-9]*' grep nr_throttled $GROUP/a/cpu.stat
}

# freeze checks that a frozen leader loses its lock and knows so, and that a leader's frozen file system costs no lock.
case_freeze() {
	local leader holder
	plain_disks ext4
	use_cgroups
	start a b c
	healthy

	leader=$(ask a leader)
	holder=$(others $leader | awk '{ print $1 }')
	expect ok ask $leader lock/lock
	echo 1 >$GROUP/$leader/cgroup.freeze
	within 30 ok ask $holder lock/lock
	echo 0 >$GROUP/$leader/cgroup.freeze
	usleep 250000
	expect false ask $leader holds/lock
	healthy

	leader=$(ask a leader)
	fsfreeze --freeze /$leader
	sleep 12
	all_accept_writes
	expect true ask $holder holds/lock
	fsfreeze --unfreeze /$leader
	healthy
}
