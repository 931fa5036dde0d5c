# Sourced by .ci/kernels: builds the guest's kernel and root file system. The latter consists of three archives: tools, modules and programs.

# cached NAME COMMAND... runs the command in an empty directory, and keeps its ./out as $cache/NAME.
# It does nothing if the present scripts have already made that.
cached() (
	local target=$cache/$1 recipe
	recipe=$(cat "$rig/debian.sh" "$rig/image.sh" | sha256sum)
	exec 9>"$target.lock"
	flock 9
	if grep -qsxF "$recipe" "$target/recipe"; then
		return
	fi

	mkdir -p "$work/$1/out"
	cd "$work/$1"
	"${@:2}"

	rm -rf "$target"
	mv out "$target"
	echo "$recipe" >"$target/recipe"
)

# archive DIR [BUSYBOX] prints the directory in the format of an initial RAM disk.
archive() (
	cd "$1"
	find . | "${2:-$cache/tools/busybox}" cpio -o -H newc -R 0:0
)

# copy_libraries ROOT copies the shared libraries that the programs in ROOT/tools need.
copy_libraries() {
	local program
	for program in "$1"/tools/*; do
		ldd "$program" 2>/dev/null || true # it fails for a static program
	done >"$work/libraries"
	! grep 'not found' "$work/libraries" >&2 || fail "a library is missing; add its package to prepare_tools"

	awk '$3 ~ /^\// && !seen[$1]++ { print $3 }' "$work/libraries" | xargs -r install -D -t "$1/lib/x86_64-linux-gnu"
}

prepare_tools() {
	use_suite bookworm
	unpack busybox-static e2fsprogs xfsprogs libinih1 liburcu8 dmsetup libdevmapper1.02.1 nfs-kernel-server libwrap0 \
		systemd libsystemd-shared libapparmor1 libip4tc2 libkmod2

	install -D -t root/bin debian/bin/busybox
	install -D -t root/etc debian/etc/mke2fs.conf
	install -D -t root/tools debian/{sbin/{mkfs.ext4,mkfs.xfs,dmsetup},usr/sbin/{filefrag,exportfs,rpc.mountd,rpc.nfsd},lib/systemd/systemd,bin/systemctl}
	install -D -t root/lib64 /lib64/ld-linux-x86-64.so.2
	local lib=lib/x86_64-linux-gnu
	LD_LIBRARY_PATH=$PWD/debian/$lib:$PWD/debian/usr/$lib:$PWD/debian/usr/$lib/systemd copy_libraries root

	cp debian/bin/busybox out/
	archive root "$PWD/out/busybox" >out/files.cpio
}

# decompress_kernel FILE prints the kernel inside a bzImage, which the guest would take long to decompress.
# The offsets are those of Linux's x86 boot protocol.
decompress_kernel() {
	local setup_sectors offset length
	setup_sectors=$(od -An -j 0x1f1 -N 1 -t u1 "$1")
	offset=$(od -An -j 0x248 -N 4 -t u4 "$1")
	length=$(od -An -j 0x24c -N 4 -t u4 "$1")

	# The last four bytes hold the decompressed size. zstd also reads xz.
	dd if="$1" bs=1M status=none iflag=skip_bytes,count_bytes skip=$(((setup_sectors + 1) * 512 + offset)) count=$((length - 4)) | zstd -dq
}

# copy_module NAME copies a module and its dependencies, and prints their files in the order of loading. A built-in module has no file.
copy_module() {
	local file dependency
	file=$(find debian -name "${1//[-_]/[-_]}.ko*")
	[ -n "$file" ] || return 0
	[[ $file != *.xz ]] || xz -d "$file"
	file=${file%.xz}

	for dependency in $(tr '\0' '\n' <"$file" | sed -n 's/^depends=//p' | tr , ' '); do
		copy_module "$dependency"
	done
	cp "$file" root/modules/
	basename "$file"
}

# prepare_kernel old|recent
prepare_kernel() {
	local module
	case $1 in
	old) unpack_kernel bookworm linux-image-amd64 ;;
	recent) unpack_kernel trixie-backports linux-image-cloud-amd64 ;;
	esac
	decompress_kernel "$(find debian -type f -name 'vmlinuz*' -print -quit)" >out/vmlinux
	find debian -path '*/lib/modules/*' -printf '%f\n' -quit >out/version

	mkdir -p root/modules
	for module in virtio_pci virtio_blk crc32c_generic ext4 xfs dm-flakey dm-thin-pool nfsd nfsv4 autofs4; do
		copy_module $module >root/modules/$module.list
	done
	archive root >out/files.cpio
}

# pack_programs prints the archive of all that comes from the checkout.
pack_programs() {
	local root=$work/programs
	cp -r "$rig/guest" "$root"
	install -D -m 644 -t "$root/units" "$checkout"/examples/fleet/*.service
	go build -C "$checkout" -tags procedures -buildvcs=false -ldflags '-s -w' -o "$root/tools/" ./internal/test/kernel/service ./node/cmd/clatter
	copy_libraries "$root"
	archive "$root"
}
