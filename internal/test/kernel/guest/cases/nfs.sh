# A backup store on NFS.

# nfs runs nodes without directories, each with its own mount. They serve while the server is away, and later restore from it.
case_nfs() {
	local node
	NO_DIR=1
	export CLATTER_BACKUP_INTERVAL=2s
	plain_disks ext4
	prepare_nfs
	start_nfs
	for node in a b c; do
		mkdir -p /nfs/$node
		mount -t nfs4 -o $NFS_OPTIONS 127.0.0.1:/ /nfs/$node
	done
	start_on_nfs a b c
	expect ok ask a lock/lock
	changes newest_backup

	stop_nfs
	sleep 25
	expect ok ask b put/during
	expect true ask a holds/lock
	healthy

	start_nfs
	changes newest_backup
	expect ok ask a put/after
	stop a b c
	start_on_nfs a b c
	expect true ask a has/during
	expect true ask a has/after
}

start_on_nfs() {
	local node
	for node; do
		export CLATTER_BACKUP_DIR=/nfs/$node/store
		start $node
	done
	healthy
}
