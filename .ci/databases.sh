# Sourced by .ci/run: throwaway database servers on loopback, for consensus/lock/testdata/databases.
# Each with_ function runs its arguments with CLATTER_SQL set, and then stops its servers.

need_postgresql() { compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || apt_install postgresql; }
need_mariadb() { PATH=$PATH:/usr/sbin command -v mariadbd >/dev/null || apt_install mariadb-server; }

free_port() {
	local port
	# Below the ephemeral range. The kernel's table shows what is in use.
	for port in $(shuf -i 20000-29999 -n 100); do
		grep -qsi ":$(printf %04x "$port") " /proc/net/tcp /proc/net/tcp6 || { echo "$port" && return; }
	done
	fail "no free TCP port"
}

# with_postgresql starts three servers. CLATTER_SQL has prepared transactions disabled, which is the
# default, and fsync off. CLATTER_SQL_A and CLATTER_SQL_B have both on, for two-phase commit.
# CLATTER_SQL_CRASH_A is a program that stops A without a checkpoint and starts it again.
with_postgresql() (
	need_postgresql
	bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
	dir=$tmp/postgresql as=(env)
	mkdir "$dir"
	if [ "$(id -u)" = 0 ]; then # PostgreSQL refuses to run as root
		as=(runuser -u postgres --)
		chmod o+x "$tmp"
		chown postgres "$dir"
	fi
	pg() { (cd "$dir" && "${as[@]}" "$bin/$2" -D "$dir/$1" "${@:3}") >>"$dir.log" 2>&1; }
	start() { # VARIABLE DIRECTORY OPTIONS
		local port
		port=$(free_port)
		pg "$2" pg_ctl -w -o "-h 127.0.0.1 -p $port -k $dir $3" start && export "$1=postgres://postgres@127.0.0.1:$port/postgres"
	}
	trap 'for data in data a b; do pg $data pg_ctl -m immediate stop || true; done' EXIT
	prepared='-c max_prepared_transactions=100 -c max_connections=200'
	pg data initdb -A trust -U postgres --no-sync && cp -a "$dir/data" "$dir/a" && cp -a "$dir/data" "$dir/b" &&
		start CLATTER_SQL data -F && start CLATTER_SQL_A a "$prepared" && start CLATTER_SQL_B b "$prepared" ||
		{ cat "$dir.log" && fail "cannot start PostgreSQL"; }
	export CLATTER_SQL_CRASH_A=$tmp/crash-a
	{
		echo '#!/usr/bin/env bash'
		declare -p bin dir as
		declare -f pg
		echo 'pg a pg_ctl -w -m immediate restart'
	} >"$CLATTER_SQL_CRASH_A"
	chmod +x "$CLATTER_SQL_CRASH_A"
	"$bin/postgres" --version
	"$@"
)

with_mariadb() (
	PATH=$PATH:/usr/sbin
	need_mariadb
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
