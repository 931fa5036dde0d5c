# Sourced after steps.sh: throwaway database servers on loopback, for internal/test/external/databases.
# Each with_ function runs its arguments with CLATTER_SQL set, and then stops its servers.

need_postgresql() {
	compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null && PATH=$PATH:/usr/sbin command -v pgbouncer >/dev/null ||
		apt_install postgresql pgbouncer
}
need_mariadb() { PATH=$PATH:/usr/sbin command -v mariadbd >/dev/null || apt_install mariadb-server; }

free_port() {
	local port
	# Below the ephemeral range. The kernel's table shows what is in use.
	for port in $(shuf -i "${CI_DATABASE_PORTS:-20000-29999}" -n 100); do
		grep -qsi ":$(printf %04x "$port") " /proc/net/tcp /proc/net/tcp6 || { echo "$port" && return; }
	done
	fail "no free TCP port"
}

# pg SERVER PROGRAM [ARGUMENT]... runs one of PostgreSQL's programs on a data directory.
pg() { (cd "$dir" && "${as[@]}" "$bin/$2" -D "$dir/$1" "${@:3}") >>"$dir.log" 2>&1; }

# pg_start SERVER [OPTIONS] starts a copy of the template and prints its address.
pg_start() {
	local port
	port=$(free_port)
	[ -d "$dir/$1" ] || cp -a "$dir/template" "$dir/$1"
	pg "$1" pg_ctl -w -o "-h 127.0.0.1 -p $port -k $dir ${2:-}" start && echo "127.0.0.1:$port"
}

# pg_pair NAME starts the server NAME and its standby NAME-standby, and prints their addresses.
pg_pair() {
	local options='-F -c max_prepared_transactions=20 -c shared_buffers=16MB' primary
	primary=$(pg_start "$1" "$options") && echo "$primary" &&
		pg "$1-standby" pg_basebackup -R --no-sync --no-manifest -c fast -d "postgres://postgres@$primary" &&
		pg_start "$1-standby" "$options"
}

# pg_bouncer ADDRESS starts PgBouncer in transaction mode in front of a server, and prints its address.
pg_bouncer() {
	local port
	port=$(free_port)
	printf '%s\n' '[databases]' "* = host=${1%:*} port=${1#*:} user=app" '[pgbouncer]' 'pool_mode = transaction' 'auth_type = any' \
		'listen_addr = 127.0.0.1' "listen_port = $port" 'unix_socket_dir =' 'ignore_startup_parameters = extra_float_digits' \
		'max_client_conn = 500' 'server_round_robin = 1' 'server_login_retry = 1' \
		"pidfile = $dir/pgbouncer.pid" "logfile = $dir/pgbouncer.log" >"$dir/pgbouncer.ini"
	"${as[@]}" "$CLATTER_TEST_PGBOUNCER" -d "$dir/pgbouncer.ini" >>"$dir.log" 2>&1 || return
	for _ in {1..300}; do
		"$bin/pg_isready" -q -d "postgres://app@127.0.0.1:$port/app" && echo "127.0.0.1:$port" && return
		sleep 0.1
	done
	return 1
}

pg_stop_all() {
	local file
	[ ! -s "$dir/pgbouncer.pid" ] || kill "$(cat "$dir/pgbouncer.pid")" || true
	for file in "$dir"/*/postmaster.pid; do pg "$(basename "${file%/*}")" pg_ctl -m immediate stop || true; done
}

# pg_program FILE COMMAND writes a program that runs COMMAND with the functions above.
pg_program() {
	{
		echo '#!/usr/bin/env bash'
		declare -p bin dir as
		declare -f fail free_port pg pg_start pg_pair
		echo "$2"
	} >"$1"
	chmod +x "$1"
}

# with_postgresql starts three servers and PgBouncer. On each server the ordinary role "app" owns the
# database "app". servers_test.go has the helpers that use these variables:
#
#   CLATTER_SQL            app on a server with default settings, but fsync off
#   CLATTER_SQL_A, _B      the superuser on two servers with prepared transactions, only to set tests up
#   CLATTER_SQL_POOLED_B   app on B through PgBouncer, which serves all databases of B
#   CLATTER_SQL_CRASH_A    a program that stops A without a checkpoint and starts it again
#   CLATTER_SQL_CONTROL    a program that runs pg, pg_start or pg_pair, for a test's own servers
#   CLATTER_TEST_PGBOUNCER      the path of PgBouncer
with_postgresql() (
	PATH=$PATH:/usr/sbin
	need_postgresql
	bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
	dir=$tmp/postgresql as=(env)
	mkdir "$dir"
	if [ "$(id -u)" = 0 ]; then # PostgreSQL refuses to run as root
		as=("$(command -v runuser)" -u postgres --)
		chmod o+x "$tmp"
		chown postgres "$dir"
	fi
	trap pg_stop_all EXIT
	export CLATTER_TEST_PGBOUNCER=${CLATTER_TEST_PGBOUNCER:-$(command -v pgbouncer)}
	prepared='-c max_prepared_transactions=100 -c max_connections=400'
	pg template initdb -A trust -U postgres --no-sync &&
		printf '%s\n' 'CREATE ROLE app LOGIN' 'CREATE DATABASE app OWNER app' |
		(cd "$dir" && "${as[@]}" "$bin/postgres" --single -F -D template -c exit_on_error=on postgres) >>"$dir.log" 2>&1 &&
		plain=$(pg_start data -F) && a=$(pg_start a "$prepared") && b=$(pg_start b "$prepared") && pooled=$(pg_bouncer "$b") ||
		{ cat "$dir.log" && fail "cannot start PostgreSQL"; }
	export CLATTER_SQL=postgres://app@$plain/app CLATTER_SQL_POOLED_B=postgres://app@$pooled/app
	export CLATTER_SQL_A=postgres://postgres@$a/postgres CLATTER_SQL_B=postgres://postgres@$b/postgres
	export CLATTER_SQL_CRASH_A=$tmp/crash-a CLATTER_SQL_CONTROL=$tmp/control
	pg_program "$CLATTER_SQL_CRASH_A" 'pg a pg_ctl -w -m immediate restart'
	pg_program "$CLATTER_SQL_CONTROL" '"$@" || { tail -n 20 "$dir.log" && exit 1; }'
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

database_tests() {
	local tests=(go -C internal/test/external/databases test -count=1 "$@" .)
	with_postgresql "${tests[@]}" -parallel 6 && # the scenarios mostly wait
		with_mariadb "${tests[@]}" -skip TwoPhase
}

step_databases() { database_tests; }
