# A machine named a, on which systemd runs one of the units of examples/fleet.
UNITS=/etc/systemd/system

# write_unit FILE LINE...
write_unit() {
	local file=$UNITS/$1
	shift
	mkdir -p "${file%/*}"
	printf '%s\n' "$@" >"$file"
}

# prepare_systemd installs what systemd needs, and the program, user and secret that the units ask for.
prepare_systemd() {
	local target
	plain_disks ext4
	mkdir -p /usr/bin /usr/local/bin /var/lib /etc/fleet
	ln -s /bin/mount /bin/umount /usr/bin/
	hostname a
	echo ID=guest >/etc/os-release
	for target in sysinit basic network-online; do
		write_unit $target.target '[Unit]' DefaultDependencies=no
	done

	ln -s /tools/service /usr/local/bin/fleet
	printf '%s\n' root:x:0:0::/: fleet:x:100:100::/: >/etc/passwd
	echo fleet:x:100: >/etc/group
	echo $CLATTER_SECRET >/etc/fleet/secret
}

# exec_systemd UNIT... replaces process 1 with systemd, which starts the units and the case.
exec_systemd() {
	write_unit case.service '[Unit]' DefaultDependencies=no \
		'[Service]' ExecStart=/init "Environment=guest_cases=$guest_cases boot=1" StandardOutput=tty
	write_unit default.target '[Unit]' "Wants=$* case.service"
	exec env -i /tools/systemd --log-target=console --log-color=no --show-status=no --log-level=info
}
