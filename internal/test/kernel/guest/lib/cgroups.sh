# Control groups, version 2.
CGROUPS=/sys/fs/cgroup

# use_cgroups [PARENT] makes each node start in a group of its own, below the common parent $GROUP.
use_cgroups() {
	GROUP=$CGROUPS/${1:-app.slice}
	mkdir -p $GROUP/a $GROUP/b $GROUP/c
	echo +memory +cpu +io >$CGROUPS/cgroup.subtree_control
	echo +memory +cpu +io >$GROUP/cgroup.subtree_control
}

# sees_memory MIB waits until node a reports this limit.
sees_memory() {
	within 40 $(($1 << 20)) ask a metric/memory_available_bytes
}
