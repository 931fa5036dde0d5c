# Sourced after databases.sh: a throwaway S3 server on loopback, for node/backup/s3backup.

need_seaweedfs() {
	local version=4.18
	local dir=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-seaweedfs-$version
	PATH=$PATH:$dir/bin
	! command -v weed >/dev/null || return 0
	command -v micromamba >/dev/null || fail "install micromamba, or put SeaweedFS's weed in PATH"
	micromamba create -y -q -p "$dir" --override-channels -c conda-forge "seaweedfs=$version"
}

# with_seaweedfs runs its arguments with CLATTER_TEST_S3_PORT and S3_SOCKET set, and then stops the server.
with_seaweedfs() (
	need_seaweedfs
	dir=$tmp/seaweedfs ports=()
	mkdir "$dir"
	for flag in {master,volume,filer,s3}.port{.grpc,}; do # the last is s3.port
		while port=$(free_port) && [[ " ${ports[*]} " == *"=$port "* ]]; do :; done
		ports+=("-$flag=$port")
	done
	env -C "$dir" weed -logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 "${ports[@]}" \
		-master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64 -volume.max=32 -volume.minFreeSpace=100MiB -filer.localSocket=filer.sock \
		-s3 -s3.ip.bind=127.0.0.1 -s3.port.iceberg=0 -s3.localSocket=s3.sock -s3.config="$PWD/node/backup/s3backup/testdata/users.json" >"$dir.log" 2>&1 &
	server=$!
	trap 'kill -KILL $server 2>/dev/null && wait $server 2>/dev/null || true' EXIT
	deadline=$((SECONDS + 90))
	until (: <>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do
		kill -0 $server 2>/dev/null && [ $SECONDS -lt $deadline ] || { cat "$dir.log" && fail "cannot start SeaweedFS"; }
		sleep 0.2
	done
	CLATTER_TEST_S3_PORT=$port S3_SOCKET=$dir/s3.sock "$@"
)

s3_tests() { with_seaweedfs go -C node/backup/s3backup test -count=1 "$@" .; }

step_s3() { s3_tests; }
