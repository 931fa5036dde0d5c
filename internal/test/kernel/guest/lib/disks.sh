# The guest's four disks of 2 GiB: one for each node, and s for the backup store.
export DM_DISABLE_UDEV=1
DISK_SECTORS=4194304

load_modules() {
	local module file
	for module; do
		for file in $(cat /modules/$module.list); do
			[ -e /modules/$file ] || continue # it is loaded
			insmod /modules/$file
			rm /modules/$file
		done
	done
}

# format ext4|xfs DEVICE [SIZE]: only ext4 takes the size, because XFS cannot be small.
format() {
	case $1 in
	ext4) mkfs.ext4 -qF -b 4096 -N 2048 -J size=4 -E nodiscard $2 $3 >/dev/null ;;
	*) mkfs.$1 -qfK $2 ;;
	esac
}

# plain_disks FS mounts all four disks, which it formats in the first boot.
plain_disks() {
	local disk device
	load_modules $1
	for disk in a b c s; do
		device=/dev/vd${disk/s/d}
		[ $boot != 1 ] || format $1 $device
		mount -t $1 $device /$disk
	done
	mkdir -p /s/store
	sync
}

# breakable_disk FS NODE [SIZE] mounts a new disk for break_disks and repair_disks.
breakable_disk() {
	load_modules $1 dm-flakey
	dmsetup create $2 --table "0 $DISK_SECTORS linear /dev/vd$2 0"
	format $1 /dev/mapper/$2 $3
	mount -t $1 /dev/mapper/$2 /$2
}

# replace_table DEVICE TABLE changes a mapped device without syncing its file system.
replace_table() {
	echo "$2" | dmsetup load $1
	dmsetup resume --nolockfs $1
}

# break_disks NODE... makes every write fail, while reads still work.
break_disks() {
	local node
	for node; do
		replace_table $node "0 $DISK_SECTORS flakey /dev/vd$node 0 0 1 1 error_writes"
	done
}

# break_file NODE FILE makes only the writes to the file's blocks fail.
break_file() {
	local device=/dev/vd$1 next=0 first length
	filefrag -e -b512 $2 | tr .: '  ' | awk '$1 ~ /^[0-9]+$/ { print $4, $6 }' | sort -n >/tmp/extents
	[ -s /tmp/extents ] || fail "$2 has no blocks"

	while read -r first length; do
		[ $first = $next ] || echo "$next $((first - next)) linear $device $next"
		echo "$first $length flakey $device $first 0 1 1 error_writes"
		next=$((first + length))
	done </tmp/extents >/tmp/table
	echo "$next $((DISK_SECTORS - next)) linear $device $next" >>/tmp/table
	replace_table $1 "$(cat /tmp/table)"

	# A flush goes to every part of the table, and recent kernels would fail it. This makes the kernel send none.
	echo 'write through' >"/sys/block/dm-$(dmsetup info -c --noheadings -o minor $1)/queue/write_cache"
}

repair_disks() {
	local node
	for node; do
		replace_table $node "0 $DISK_SECTORS linear /dev/vd$node 0"
	done
}

# remount FS NODE... drops all that the kernel has cached of the nodes' mapped disks, as a reboot does.
remount() {
	local fs=$1 node
	shift
	for node; do
		umount /$node
		mount -t $fs /dev/mapper/$node /$node
	done
}
