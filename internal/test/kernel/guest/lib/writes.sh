# Writes, and the checks that none is lost.

# keep_writing NODE... makes each node write numbered keys until it ends.
keep_writing() {
	local node
	for node; do
		expect ok ask $node write
	done
}

# last_acknowledged NODE prints the number of its last acknowledged write, in this boot or an earlier one.
last_acknowledged() {
	awk -v node=$1 'BEGIN { last = ENVIRON["acked_" node] } $2 == node { last = $3 } END { print last + 0 }' /log/acks
}

# nothing_lost checks the writes of keep_writing.
nothing_lost() {
	local node acknowledged present
	for node in a b c; do
		acknowledged=$(last_acknowledged $node)
		present=$(ask $node written)
		[ "$present" -ge "$acknowledged" ] || fail "$node has $present of $acknowledged acknowledged writes"
		say "ok: $node has $present of $acknowledged acknowledged writes"
	done
}

all_accept_writes() {
	local node
	for node in a b c; do
		within 30 ok ask $node put/key
	done
}
