# examples/fleet/fleet.service under systemd, on a machine that boots before the NFS server of its store.

# systemd:mount|automount checks that the service needs its mount neither to start nor to keep running, and uses it once it is back.
# An operator starts a plain mount again, whereas an automount needs nobody.
case_systemd() {
	local kind=$1 pid
	within 60 active systemctl is-active fleet.service
	pid=$(service_pid)

	# The missing mount does not pass for an empty store.
	within 30 yes logged a 'cannot restore its state'
	sleep 12
	expect 'error*' ask a ready
	[ $kind = automount ] || expect '' ls -A /mnt/backups

	prepare_nfs
	bring_store_back $kind
	ready a
	sees_memory 768
	expect ok ask a put/first
	changes newest_backup

	take_store_away
	sleep 10
	expect ok ask a put/second
	bring_store_back $kind
	changes newest_backup
	expect "$pid" service_pid

	# At a shutdown, the mount stays until the final backup is written.
	expect ok ask a put/last
	systemctl start shutdown.target
	within 60 inactive systemctl is-active mnt-backups.mount
	systemctl start default.target
	ready a
	expect true ask a has/last

	# With a data directory, the node also resumes without its store.
	add_data_directory
	take_store_away
	systemctl restart fleet.service
	ready a
	expect true ask a has/last
}

service_pid() {
	systemctl show --property MainPID --value fleet.service
}

take_store_away() {
	within 30 yes succeeds systemctl stop mnt-backups.mount # it is busy during a backup
	stop_nfs
}

# bring_store_back mount|automount
bring_store_back() {
	start_nfs
	[ $1 = automount ] || systemctl start mnt-backups.mount
}

add_data_directory() {
	write_unit fleet.service.d/directory.conf '[Service]' StateDirectory=fleet Environment=CLATTER_DIR=/var/lib/fleet
	systemctl daemon-reload
	systemctl restart fleet.service
	ready a
}

# install_service installs the example for a single node, with all that its header asks for.
install_service() {
	mkdir -p /mnt/backups /s/clatter
	chown fleet /s/clatter /mnt/backups # no permission keeps the node from writing below the bare mount point

	write_unit fleet.service.d/guest.conf '[Service]' StandardOutput=append:/log/a \
		'Environment=CLATTER_LISTEN=127.0.0.1:23001 HTTP=127.0.0.1:23101 CLATTER_BACKUP_INTERVAL=5s'
	sed /CLATTER_JOIN/d /units/fleet.service >$UNITS/fleet.service
}

# boot_systemd mount|automount replaces process 1 with systemd.
boot_systemd() {
	prepare_systemd
	load_modules nfsv4 autofs4
	install_service

	write_unit shutdown.target '[Unit]' DefaultDependencies=no Conflicts=mnt-backups.mount
	write_unit mnt-backups.mount '[Mount]' What=127.0.0.1:/ Where=/mnt/backups Type=nfs4 Options=$NFS_OPTIONS TimeoutSec=10
	if [ $1 = automount ]; then
		write_unit mnt-backups.automount '[Automount]' Where=/mnt/backups
		write_unit mnt-backups.mount.d/override.conf '[Unit]' StartLimitIntervalSec=0
	fi
	exec_systemd fleet.service mnt-backups.$1
}
