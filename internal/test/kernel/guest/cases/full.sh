# File systems that another program fills.

# full:FS fills the leader's disk, and then all disks and the store. The nodes resume when there is space, also after a restart without any.
case_full() {
	local leader node
	plain_disks $1
	use_store 10s
	export SHORT_LOG=1
	start a b c
	healthy
	keep_writing a

	leader=$(ask a leader)
	fill_disks $leader
	within 60 1 ask $leader metric/raft_storage_blocked
	all_accept_writes

	fill_disks a b c s
	sleep 8
	free_disks
	healthy
	changes last_acknowledged a
	changes newest_backup
	nothing_lost

	fill_disks a b c s
	sleep 3
	crash a b c
	start a b c
	sleep 4
	free_disks
	for node in a b c; do
		running $node || start $node # Start may fail on a full disk
	done
	healthy
	nothing_lost
}

fill_disks() {
	local disk size
	for disk; do
		mkdir -p /$disk/junk
		for size in 256M 16M 1M 64K 4K; do
			while fallocate -l $size /$disk/junk/$RANDOM-$RANDOM 2>/dev/null; do
				continue
			done
		done
		expect no succeeds dd if=/dev/zero of=/$disk/junk/rest-$RANDOM bs=4k count=20000 conv=fsync
	done
}

free_disks() {
	rm -r /[abcs]/junk
	sync
}
