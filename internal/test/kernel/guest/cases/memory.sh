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

# warning:max|high checks that a node that is too small for the lowest limit warns before memory.max kills it, or memory.high stalls it.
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

memory_limit() {
	echo $(($(ask a metric/limit_max) >> 20))
}

oom_kills() {
	awk '$1 == "oom_kill" {print $2}' $GROUP/memory.events
}

# backlog:disks|memory checks that three unequal voters without any setting refuse a backlog before the smallest is
# killed. At that limit they verify a backup and restore one. The limit then follows a resize.
case_backlog() {
	local small=256 large=288 limit=83 raised=103 answer node
	[ $1 = disks ] || NO_DIR=1 small=448 large=480 limit=69 raised=76
	plain_disks ext4
	use_store 30s
	use_cgroups
	echo ${small}M >$GROUP/a/memory.max
	for node in b c; do
		echo ${large}M >$GROUP/$node/memory.max
	done
	start a b c
	healthy
	expect 1048576 memory_limit

	while answer=$(ask b 'submit/backlog?count=8&bytes=262144&ms=60000') && [ "$answer" = ok ]; do :; done
	expect '*memory_bytes*' echo "$answer"
	expect $limit memory_limit

	export CLATTER_ADDR=127.0.0.1:23002
	clatter backup save /s/full.backup --timeout 10m 2>/log/cli
	clatter backup restore /s/full.backup --yes --timeout 10m 2>/log/cli
	healthy
	crash $(ask a leader) # the next one verifies its first backup
	for node in a b c; do
		running $node || start $node
	done
	within 300 yes differs "$(newest_backup)" newest_backup
	healthy
	for node in a b c; do
		say "$node: $(grep VmHWM /proc/$(cat /run/$node.pid)/status)"
	done
	expect 0 oom_kills

	echo 512M >$GROUP/a/memory.max
	within 90 $raised memory_limit
}
