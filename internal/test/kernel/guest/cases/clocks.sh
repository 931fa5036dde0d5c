# Steps of the guest's wall clock, which all nodes share.
HOUR=3600
YEAR=31536000

step_clock() {
	date -s @$(($(date +%s) + $1)) >/dev/null
	say "the clock has stepped by $1 s to $(date -Iseconds)"
}

# clock steps a running cluster's clock both ways. Leases, TTLs, delays, schedules and backups continue, without an election.
case_clock() {
	local node term size
	plain_disks ext4
	use_store 2s
	start a b c
	healthy
	expect ok ask a lock/lock
	expect ok ask a 'put/long?seconds=3000'
	for node in a b c; do
		expect ok ask $node 'cron/ticks?seconds=2'
	done
	term=$(ask a term)

	for size in $HOUR $YEAR; do
		check_step $size ahead
		check_step -$size corrected
		check_step -$size behind
		check_step $size corrected
	done
	expect "$term" ask a term

	stop c
	start c
	healthy
}

# check_step SECONDS RESULT
check_step() {
	local queue=$2$1
	expect ok ask b 'put/short?seconds=4'
	expect ok ask b "submit/$queue?seconds=4"
	step_clock $1
	sleep 1

	expect true ask c has/short
	[ $2 = ahead ] || expect 0 ask c due/$queue # a clock that is ahead may start tasks early
	within 12 false ask c has/short
	within 5 1 ask c due/$queue

	expect true ask a holds/lock
	expect taken ask b lock/lock
	expect true ask c has/long
	changes ask a due/ticks
	changes newest_backup
}

# epoch restarts all nodes in 1970, and then corrects the clock. Nothing expires early, and no schedule catches up on the decades.
case_epoch() {
	local error=$(($(date +%s) - 1000))
	plain_disks ext4
	use_store 2s
	start a b c
	healthy
	expect ok ask a 'put/long?seconds=3000'
	expect ok ask a 'submit/later?seconds=3000'
	expect ok ask a 'cron-all/ticks?seconds=2'
	sleep 4

	crash a b c
	step_clock -$error
	start a b c
	healthy
	expect ok ask a 'cron-all/ticks?seconds=2'
	expect ok ask a lock/lock
	expect ok ask a 'submit/later?seconds=3000'
	changes ask a due/ticks
	changes newest_backup

	step_clock $error
	sleep 6
	expect true ask a holds/lock
	expect true ask b has/long
	expect 0 ask b due/later
	changes ask a due/ticks
	expect yes succeeds test "$(ask a due/ticks)" -lt 200
	changes newest_backup
}

# stepback restarts nodes without directories after the clock was set back, so that each seems older than its predecessor.
case_stepback() {
	NO_DIR=1
	mkdir /s/store
	export CLATTER_BACKUP_DIR=/s/store
	start a b c
	healthy
	expect ok ask a put/key

	step_clock -$HOUR
	replace_nodes stop a
	replace_nodes crash b
	replace_nodes stop c

	step_clock -$HOUR
	replace_nodes crash a b
}

# replace_nodes stop|crash NODE...
replace_nodes() {
	"$@"
	shift
	start "$@"
	healthy
	expect true ask $1 has/key
}
