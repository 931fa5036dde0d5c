# The backup store in /s/store, and an NFS server that exports /s on the guest's loopback interface.
NFS_OPTIONS=vers=4.2,addr=127.0.0.1,port=23200,nosharecache,noac,lookupcache=none

# use_store INTERVAL
use_store() {
	export CLATTER_BACKUP_DIR=/s/store CLATTER_BACKUP_INTERVAL=$1
}

newest_backup() {
	ls /s/*/*/*.backup 2>/dev/null | tail -n 1
}

prepare_nfs() {
	load_modules nfsd nfsv4
	mkdir -p /var/lib/nfs/v4recovery
	touch /var/lib/nfs/etab /etc/exports
	mount -t nfsd none /proc/fs/nfsd
	exportfs -o rw,fsid=0,no_root_squash,no_subtree_check,insecure 127.0.0.1:/s
	rpc.mountd --no-nfs-version 2 --no-nfs-version 3
}

start_nfs() {
	rpc.nfsd --no-nfs-version 3 --grace-time 10 --lease-time 10 --host 127.0.0.1 --port 23200 4
}

stop_nfs() {
	rpc.nfsd 0
}
