# examples/fleet/fleet-stateful.service under systemd. It runs node a, whereas b and c are plain processes.
STATEFUL=fleet-stateful.service

# stateful checks that the unit forms a cluster, keeps its data through a crash and a stop, and can be given a store.
case_stateful() {
	export CLATTER_CLUSTER=fleet
	start b c
	healthy
	expect 'fleet 700' stat -c '%U %a' /var/lib/fleet
	sees_memory 358

	# Node b misses a write and c stays down, so the write can return only from the unit's directory.
	crash b
	within 60 ok ask a put/before-crash
	crash c
	kill -KILL "$(stateful_property MainPID)"
	within 30 1 stateful_property NRestarts
	start b
	within 90 true ask a has/before-crash
	start c
	healthy

	# A stop leaves the cluster, so the node's lock is free before its lease could expire.
	expect ok ask a lock/held
	systemctl stop $STATEFUL
	expect success stateful_property Result
	expect ok ask b lock/held

	# The node resumes as the same voter, because b has no quorum without it.
	crash c
	systemctl start $STATEFUL
	within 90 true ask a has/before-crash

	# Only this node gets the store, so it has to lead.
	add_documented_store
	ready a
	CLATTER_ADDR=127.0.0.1:23001 clatter voters transfer a
	within 150 '*.backup*' find /mnt/backups/clatter -type f
}

stateful_property() {
	systemctl show --property "$1" --value $STATEFUL
}

# add_documented_store restarts the unit with the lines that its header gives for a backup store.
add_documented_store() {
	mkdir -p /mnt/backups/clatter
	chown fleet /mnt/backups/clatter
	sed -n '/^#   \[Unit]/,/^\[Unit]/s/^#   //p' /units/$STATEFUL >$UNITS/$STATEFUL.d/override.conf
	systemctl daemon-reload
	systemctl restart $STATEFUL
}

# boot_stateful replaces process 1 with systemd. Only the unit's addresses and its log differ from the example.
boot_stateful() {
	prepare_systemd
	cp /units/$STATEFUL $UNITS/
	write_unit $STATEFUL.d/guest.conf '[Service]' StandardOutput=append:/log/a \
		"Environment=CLATTER_LISTEN=127.0.0.1:23001 CLATTER_JOIN=$CLATTER_JOIN HTTP=127.0.0.1:23101"
	exec_systemd $STATEFUL
}
