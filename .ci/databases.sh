# Sourced by .ci/run: throwaway database servers on loopback, for the tests of lock.NewSQLFence.
# Each with_ function runs its arguments with CLATTER_SQL set, and then stops its server.

free_port() {
	local port
	# Below the ephemeral range. The kernel's table shows what is in use.
	for port in $(shuf -i 20000-29999 -n 100); do
		grep -qsi ":$(printf %04x "$port") " /proc/net/tcp /proc/net/tcp6 || { echo "$port" && return; }
	done
	fail "no free TCP port"
}

with_postgresql() (
	compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || apt_install postgresql
	bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
	dir=$tmp/postgresql port=$(free_port) as=()
	mkdir "$dir"
	if [ "$(id -u)" = 0 ]; then # PostgreSQL refuses to run as root
		as=(runuser -u postgres --)
		chmod o+x "$tmp"
		chown postgres "$dir"
	fi
	pg() { (cd "$dir" && "${as[@]}" "$bin/$1" -D "$dir/data" "${@:2}") >>"$dir.log" 2>&1; }
	trap 'pg pg_ctl -m immediate stop || true' EXIT
	pg initdb -A trust -U postgres --no-sync && pg pg_ctl -w -o "-h 127.0.0.1 -p $port -k $dir -F" start ||
		{ cat "$dir.log" && fail "cannot start PostgreSQL"; }
	"$bin/postgres" --version
	CLATTER_SQL="postgres://postgres@127.0.0.1:$port/postgres" "$@"
)

with_mariadb() (
	PATH=$PATH:/usr/sbin
	command -v mariadbd >/dev/null || apt_install mariadb-server
	dir=$tmp/mariadb port=$(free_port)
	settings=(--no-defaults --datadir="$dir" --user="$(id -un)" --skip-name-resolve --innodb-flush-log-at-trx-commit=0)
	mariadb-install-db "${settings[@]}" --auth-root-authentication-method=normal --skip-test-db >"$dir.log" 2>&1 ||
		{ cat "$dir.log" && fail "cannot initialise MariaDB"; }
	mariadbd "${settings[@]}" --bind-address=127.0.0.1 --port="$port" --socket="$dir/socket" --pid-file="$dir/pid" >>"$dir.log" 2>&1 &
	server=$!
	trap 'kill $server 2>/dev/null && wait $server || true' EXIT
	deadline=$((SECONDS + 60))
	until mariadb --no-defaults --socket="$dir/socket" --user=root -e 'CREATE DATABASE scratch' 2>/dev/null; do
		kill -0 $server 2>/dev/null && [ $SECONDS -lt $deadline ] || { cat "$dir.log" && fail "cannot start MariaDB"; }
		sleep 0.2
	done
	mariadbd --version
	CLATTER_SQL="root@tcp(127.0.0.1:$port)/scratch" "$@"
)
