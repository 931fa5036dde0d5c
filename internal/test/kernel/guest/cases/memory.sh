# Memory limits of cgroups.

# containerd makes such names when its cgroup driver differs from the kubelet's.
GROUP_WITH_COLONS=pod.slice:cri-containerd:0123

# cgroup_v2 checks that a node sees its own limit, and a lower one that its parent gets later.
case_cgroup_v2() {
	single_node
	use_cgroups $GROUP_WITH_COLONS
	echo 512M >$GROUP/a/memory.max
	start a
	ready a
	sees_memory 512

	echo 400M >$GROUP/memory.max
	sees_memory 400
}

# cgroup_v1 checks that a node sees its parent's limit, beside an empty hierarchy of version 2. Recent kernels lack this controller.
case_cgroup_v1() {
	single_node
	mkdir /v1
	mount -t cgroup -o memory none /v1
	GROUP=/v1/$GROUP_WITH_COLONS
	mkdir -p $GROUP/a
	echo 512M >$GROUP/memory.limit_in_bytes

	start a
	ready a
	sees_memory 512
}

# warning:max|high checks that a node without any setting warns before memory.max kills it, or memory.high stalls it.
case_warning() {
	single_node
	plain_disks ext4
	use_cgroups
	echo 96M >$GROUP/memory.$1
	start a
	ready a
	sees_memory 96
	expect no logged a 'WARN.*memory'

	while [ "$(logged a 'WARN.*memory')" = no ]; do
		[ "$(ask a 'submit/backlog?count=16&bytes=262144' 25)" = ok ] || break
	done
	expect yes logged a 'WARN.*memory'
}
