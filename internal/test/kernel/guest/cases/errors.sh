# Disks whose writes fail for a while.

# errors:FS breaks the leader's disk under load, and then all disks. No acknowledged write is lost.
case_errors() {
	local fs=$1 node leader
	export SHORT_LOG=1
	for node in a b c; do
		breakable_disk $fs $node
	done
	start a b c
	healthy

	leader=$(ask a leader)
	break_under_load $leader
	all_accept_writes
	repair_and_reboot $fs $leader

	break_under_load a b c
	repair_and_reboot $fs a b c
}

break_under_load() {
	keep_writing "$@"
	changes last_acknowledged $1
	break_disks "$@"
	sleep 4
	within 20 'error*' ask $1 ready
}

# repair_and_reboot FS NODE...
repair_and_reboot() {
	local fs=$1
	shift
	crash "$@"
	repair_disks "$@"
	remount $fs "$@"
	start "$@"
	healthy
	nothing_lost
}

# blip:FS:THEN[:BYTES] fails one large write of a single node, to blocks that hold a deleted file's data. THEN is one of these:
#
#   reboot    the machine is rebooted
#   restart   only the node is restarted, so the kernel still caches the pages that it could not write
#   failing   likewise, but there is an earlier restart while writes to the log still fail
#
# The writes before and after that must survive another reboot.
case_blip() {
	local fs=$1 then=$2 bytes=${3:-400000}
	single_node
	breakable_disk $fs a 24M
	leave_old_data $fs
	start a
	ready a
	expect ok ask a put/before
	sync

	break_disks a
	expect 'error*' ask a "put/failed?bytes=$bytes&ms=700"
	repair_disks a
	expect yes logged a 'input/output error'
	expect 'error*' ask a ready
	crash a

	case $then in
	reboot) remount $fs a ;;
	failing) restart_on_broken_log ;;
	esac
	start a
	ready a
	expect ok ask a put/first
	crash a
	remount $fs a

	# These writes cover the blocks of the failed one.
	start a
	ready a
	expect true ask a has/before
	expect true ask a has/first
	expect ok ask a "put/later?count=12&bytes=$((bytes / 10))"
	crash a
	remount $fs a

	start a
	ready a
	expect 12 ask a count/later
}

# leave_old_data FS fills the first 25 MiB of a's free blocks, or all of them if there are fewer.
leave_old_data() {
	yes an old file | head -c 65536 >/tmp/old
	cat $(yes /tmp/old | head -n 400) >/a/old 2>/dev/null || true
	sync
	rm /a/old
	remount $1 a
}

# restart_on_broken_log checks that a refuses to start. The rest of its disk works, or it would not get as far as the log.
restart_on_broken_log() {
	break_file a /a/data/consensus/raft/*.wal
	start a
	within 30 yes logged a 'EXIT.*\.wal'
	crash a
	repair_disks a
}
