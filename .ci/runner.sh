# Sourced by steps.sh: selects steps, runs them, and records their results.
#
# A step is a function step_NAME. It runs in a subshell, with a directory of its own in $tmp. NAME:N passes the number N
# to the function, which then does a part of its work. Consecutive numbers select different parts.

# These steps only compute. They run at the lowest priority, and get the processors while the others wait for timers.
# A connection can time out at that priority, so the step downloads first fetches what they need.
background_steps=()

# If a script sets this to a file that lasts, a step that has passed is not repeated.
journal=

# The script that runs single steps, if this one does not.
step_runner=

lanes=() # the process groups of start_lane that may still run

# part N SIZE divides the lines of its input into parts of at most SIZE, and prints the one that N selects.
# If N is empty, it prints all lines.
part() {
	awk -v n="$1" -v size="$2" '{ line[NR] = $0 }
		END {
			parts = int((NR + size - 1) / size)
			for (i = 1; i <= NR; i++) if (n == "" || (i - 1) % parts == n % parts) print line[i]
		}'
}

# take_turns N COUNT STEP... prints the COUNT steps whose turn it is in run N. Each gets the number of the cycle,
# so that it does its next part when its turn comes again.
take_turns() {
	local all=("${@:3}") turn
	for ((turn = $1 * $2; turn < ($1 + 1) * $2; turn++)); do
		echo "${all[turn % ${#all[@]}]}:$((turn / ${#all[@]}))"
	done
}

function_of() {
	local name=${1%%:*}
	echo "step_${name//-/_}"
}

passed() { awk -v name="$1" '$1 == name && $2 == "ok" { found = 1 } END { exit !found }' "$journal"; }

# run_step STEP runs a step, and adds its result and times to the journal.
run_step() {
	local began=$SECONDS result=ok arguments=() status spent
	[[ $1 != *:* ]] || arguments=("${1#*:}")
	echo "=== $1"
	tmp=$(mktemp -d -p "$runner_dir")
	times >"$tmp/.times"

	set +e # inside a condition or before ||, set -e would have no effect on the step
	(
		set -e
		"$(function_of "$1")" "${arguments[@]}"
	) 9>&- # a server that outlives the step must not keep the lock of clone.sh
	status=$?
	set -e
	[ $status = 0 ] || result=FAILED

	times >>"$tmp/.times" # every second line has the processor time of this shell's children
	spent=$(awk -F '[ms ]+' 'NR % 2 == 0 { t = 60 * ($1 + $3) + $2 + $4 - t } END { print int(t) }' "$tmp/.times")
	rm -rf "$tmp"
	printf '%-16s %-7s %4d s %5d s of CPU\n' "$1" $result $((SECONDS - began)) "$spent" | tee -a "$journal" | sed 's/^/--- /'
}

# run_in_turn STEP... runs the steps. One that is stopped leaves no result.
run_in_turn() {
	local step
	for step; do run_step "$step"; done
}

# start_lane NICENESS COMMAND... starts a command in a process group that can be stopped as a whole.
# The group also ends if this script is killed.
start_lane() {
	set -m
	(
		set +m
		lane=$BASHPID
		{
			while kill -0 $$ && kill -0 $lane; do sleep 0.5; done
			kill -- -$lane
		} >/dev/null 2>&1 9>&- &
		[ "$1" = 0 ] || renice -n "$1" -p $BASHPID >/dev/null
		"${@:2}"
	) </dev/null &
	lanes+=($!)
	set +m
}

# await_lanes waits for the lanes, and stops the step that a killed one has left behind.
await_lanes() {
	local lane
	for lane in "${lanes[@]}"; do wait "$lane" || kill -- "-$lane" 2>/dev/null || true; done
	lanes=()
}

# stop_lanes gives the steps ten seconds to stop their servers.
stop_lanes() {
	local lane
	for lane in "${lanes[@]}"; do kill -- "-$lane" || true; done
	for lane in "${lanes[@]}"; do
		for _ in {1..100}; do kill -0 -- "-$lane" && sleep 0.1 || break; done
		kill -KILL -- "-$lane" || true
	done
} 2>/dev/null

show_background() { [ ! -e "$runner_dir/output" ] || { cat "$runner_dir/output" && rm "$runner_dir/output"; } || true; }

# run_steps STEP... runs the steps, and ends with the list of their results. A failure does not stop the later steps,
# so one run reports everything. The last line names the steps that failed.
run_steps() {
	local step foreground=() background=() failed=()
	for step; do
		[[ $step =~ ^[a-z0-9-]+(:(0|[1-9][0-9]{0,8}))?$ ]] && declare -F "$(function_of "$step")" >/dev/null ||
			fail "unknown step '$step'; usage: $0 [STEP[:NUMBER]]...; the steps are:" $(compgen -A function step_ | cut -d_ -f2- | tr _ -)
	done
	[ -z "$(printf '%s\n' "$@" | sort | uniq -d)" ] || fail "a step is named twice; .ci/repeat repeats tests"

	runner_dir=$(mktemp -d)
	chmod o+x "$runner_dir" # some servers run as another user
	trap 'stop_lanes; show_background; rm -rf "$runner_dir"' EXIT
	trap 'echo "ci: interrupted" >&2; exit 130' INT TERM HUP
	journal=${journal:-$runner_dir/journal}
	touch "$journal"

	for step; do
		if passed "$step"; then
			echo "=== $step has already passed"
		elif [[ " ${background_steps[*]} " == *" ${step%%:*} "* ]]; then
			background+=("$step")
		else
			foreground+=("$step")
		fi
	done

	go version
	if [ ${#foreground[@]} = 0 ] || [ ${#background[@]} = 0 ]; then
		start_lane 0 run_in_turn "${foreground[@]}" "${background[@]}"
		await_lanes
	else
		set -- downloads "$@"
		start_lane 0 run_step downloads
		await_lanes
		start_lane 19 run_in_turn "${background[@]}" >"$runner_dir/output" 2>&1
		start_lane 0 run_in_turn "${foreground[@]}"
		await_lanes
		show_background
	fi

	echo "=== summary"
	cat "$journal"
	for step; do passed "$step" || failed+=("$step"); done
	[ ${#failed[@]} = 0 ] || fail "FAILED after $SECONDS s; to repeat: ${step_runner:-.ci/${0##*/}} ${failed[*]}"
	echo "ci: all green in $SECONDS s"
}
