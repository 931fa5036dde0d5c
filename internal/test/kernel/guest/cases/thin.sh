# A thin pool that runs out. It refuses the first write to a block, even if the file system has reserved that block.

# thin:COUNT[:still_full] exhausts the pool under all three nodes. They are restarted once it is enlarged, and with still_full
# also before that. COUNT further writes of 4 kB must then survive a reboot.
case_thin() {
	local count=$1 early=
	thin_disks
	start a b c
	healthy
	expect ok ask a put/before
	sync

	expect no succeeds dd if=/dev/zero of=/dev/mapper/other bs=64k oflag=direct
	expect 'error*' ask a 'put/filler?count=200&bytes=4000&ms=3000'
	expect yes succeeds grep -E 'no space left|input/output error' /log/a /log/b /log/c
	crash a b c

	# A node may refuse to start or to write now, but what it acknowledges counts.
	if [ "$2" = still_full ]; then
		start a b c
		sleep 5
		early=$(ask a 'put/early?ms=3000')
		say "a write to the full pool: $early"
		crash a b c
	fi

	replace_table pool "$(pool_table 512)"
	start a b c
	healthy
	expect ok ask a "put/after?count=$count&bytes=4000"
	stop a b c

	remount ext4 a b c
	start a b c
	healthy
	expect true ask a has/before
	expect $count ask a count/after
	[ "$early" != ok ] || expect true ask a has/early
}

# pool_table MIB describes a pool with blocks of 64 KiB on the first disk, and its metadata on the second.
pool_table() {
	echo "0 $(($1 * 2048)) thin-pool /dev/vdb /dev/vda 128 0 1 error_if_no_space"
}

# thin_disks gives each node, and one other user, a volume of 64 MiB in a pool of 24 MiB.
thin_disks() {
	local volume id=0
	load_modules ext4 dm-thin-pool
	dd if=/dev/zero of=/dev/vdb bs=4k count=1 conv=fsync status=none
	dmsetup create pool --table "$(pool_table 24)"

	for volume in a b c other; do
		id=$((id + 1))
		dmsetup message pool 0 create_thin $id
		dmsetup create $volume --table "0 131072 thin /dev/mapper/pool $id"
	done
	for volume in a b c; do
		format ext4 /dev/mapper/$volume
		mount -t ext4 /dev/mapper/$volume /$volume
	done
}
