# Sourced by .ci/kernels: runs a guest, and follows its console. These lines of the console are meant for the host:
#
#   @CASE NAME ...     a case begins, or continues after a power cut
#   @ACK NODE N .      the node's write N was acknowledged; the dot shows that the line is complete
#   @CUT               cut the power, and boot again
#   @FAIL NAME REASON  a check has failed
#   @PASS NAME         the case has reached its end
#   @END NAME          the case is over; the host adds "@TOOK NAME SECONDS" to the log

# Most of these only shorten the boot.
kernel_options=(
	console=ttyS0 quiet loglevel=1 panic=-1 mitigations=off cryptomgr.notests init_on_alloc=0 tsc=reliable no_timer_check
	initcall_blacklist=tracer_init_tracefs,trace_eval_init,ftrace_check_for_weak_functions,init_kprobe_trace,slab_sysfs_init
)

# emulate KERNEL VARIABLES becomes the emulator. The variables reach the guest's first process.
emulate() {
	local disk drives=()
	for disk in a b c s; do
		# When the emulator is killed, qcow2 loses the blocks that were allocated since the guest's last flush.
		drives+=(-drive "file=$disk.img,if=virtio,format=qcow2,cache=unsafe")
	done

	# With -icount, a working guest's clocks count its instructions, so a busy host only makes a case longer.
	exec timeout --foreground "${TIMEOUT:-3600}" qemu-system-x86_64 -nodefaults -nic none -display none -serial stdio -no-reboot -pidfile pid \
		-accel tcg -cpu qemu64,+rdrand -smp 1 -m 3000 -icount shift=0 -rtc clock=vm "${drives[@]}" \
		-kernel "$cache/$1/vmlinux" -initrd "$work/$1.initrd" -append "${kernel_options[*]} $2" </dev/null 2>&1
}

cut_power() {
	[ -f pid ] || return 0
	kill -KILL "$(<pid)"
	rm pid
}

# acknowledged LOG prints each node's last acknowledged write as a variable, because the guest forgets it in a power cut.
acknowledged() {
	awk '$1 == "@ACK" && $4 == "." { last[$2] = $3 } END { for (node in last) printf "acked_%s=%d ", node, last[node] }' "$1"
}

# run_guest KERNEL CASES LOG boots a guest with new disks, and boots it again after each power cut. It needs a subshell of its own.
run_guest() {
	local kernel=$1 cases=$2 log=$3 disk line boot boots=1 began=$SECONDS
	cd "$(mktemp -d -p "$work")"
	trap cut_power EXIT
	for disk in a b c s; do
		qemu-img create -q -f qcow2 -o cluster_size=4096 $disk.img 2G
	done

	: >"$log"
	for ((boot = 1; boot <= boots; boot++)); do
		while IFS= read -r line; do
			line=${line%$'\r'}
			printf '%s\n' "$line"
			case $line in
			@CUT)
				cut_power
				boots=$((boot + 1))
				;;
			@END*)
				echo "@TOOK ${line#* } $((SECONDS - began))"
				began=$SECONDS
				;;
			esac
		done >>"$log" < <(emulate "$kernel" "guest_cases=$cases boot=$boot $(acknowledged "$log")")
	done
	rm -f pid ./*.img
}
