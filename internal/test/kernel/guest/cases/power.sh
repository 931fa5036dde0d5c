# Power cuts. The host kills the emulator, and the case runs again from its start with the next $boot.

# power:FS:CUTS cuts the power during the bootstrap, and then in turn at a random moment, during a snapshot and during a backup.
# No acknowledged write is lost, and every backup is readable.
case_power() {
	plain_disks $1
	use_store 2s
	export SHORT_LOG=1
	ACKS=/dev/console
	start a b c
	[ $boot != 1 ] || cut_power_at '/?/data/consensus/*/*.snap'

	healthy
	nothing_lost
	if [ $boot -gt $2 ]; then
		expect '[1-9]*' last_acknowledged a
		check_backups
		return
	fi

	show_warnings
	keep_writing a b c
	usleep $((700000 + RANDOM * 20))
	case $((boot % 3)) in
	2) cut_power_at / ;;
	0) cut_power_at '/?/data/consensus/*/snapshot.tmp' ;;
	1) cut_power_at '/s/store/clatter/.partial-*' ;;
	esac
}

# cut_power_at GLOB cuts the power as soon as such a file exists.
cut_power_at() {
	local attempt file
	for attempt in $(seq 20000); do
		for file in $1; do
			[ -e $file ] || continue
			echo @CUT
			sleep 600
			fail "the host did not cut the power"
		done
		usleep 3000
	done
	fail "no file matched $1"
}

check_backups() {
	local file
	changes newest_backup
	crash a b c
	for file in /s/store/clatter/*.backup; do
		expect yes succeeds clatter backup inspect $file
	done
}
