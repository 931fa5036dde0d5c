# Assertions. Their time limits use the guest's uptime, which a step of its clock does not change.

now() {
	local uptime rest
	read -r uptime rest </proc/uptime
	echo "${uptime%.*}"
}

say() {
	echo "[$(now)] $*"
}

fail() {
	echo "@FAIL $current [$(now)] $*"
	exit 1
}

# within SECONDS PATTERN COMMAND... repeats the command until its output matches the pattern.
within() {
	local deadline=$(($(now) + $1)) want=$2 got
	shift 2
	while :; do
		got=$("$@") || true
		case $got in
		$want) break ;;
		esac
		[ "$(now)" -lt $deadline ] || fail "$*: got '$got', want '$want'"
		sleep 1
	done
	say "ok: $* = $got"
}

# expect PATTERN COMMAND... checks the output of a single run.
expect() {
	within 0 "$@"
}

# succeeds COMMAND... prints yes or no.
succeeds() {
	if "$@" >/dev/null 2>&1; then
		echo yes
	else
		echo no
	fi
}

# differs OLD COMMAND... prints whether the command has a new result, other than an error.
differs() {
	local old=$1
	shift
	case $("$@") in
	"$old" | "" | error*) echo no ;;
	*) echo yes ;;
	esac
}

# changes COMMAND... waits until the command's output changes.
changes() {
	within 150 yes differs "$("$@")" "$@"
}
