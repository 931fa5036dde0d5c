# The nodes a, b and c, each a process of ../../service. Node a keeps its data on /a and logs to /log/a. A case may set these:
#
#   GROUP    a cgroup with a child for each node
#   NO_DIR   if it is not empty, the nodes have no data directories
#   ACKS     where the nodes report acknowledged writes (/log/acks)
export CLATTER_JOIN=127.0.0.1:23001,127.0.0.1:23002,127.0.0.1:23003 CLATTER_EXPECT=3 CLATTER_SECRET=only-for-this-guest-0123456789

single_node() {
	unset CLATTER_JOIN CLATTER_EXPECT
}

# others NODE prints the other two.
others() {
	echo a b c | tr -d "$1"
}

# become NODE replaces the shell with the node. Its name, read as a hexadecimal digit, gives its ports.
become() {
	local number=$((0x$1 - 9))
	[ -z "$GROUP" ] || echo 0 >"$GROUP/$1/cgroup.procs"
	[ -n "$NO_DIR" ] || export CLATTER_DIR=/$1/data
	export CLATTER_NAME=$1 CLATTER_LISTEN=127.0.0.1:2300$number HTTP=127.0.0.1:2310$number
	exec service >>"${ACKS:-/log/acks}" 2>>/log/$1
}

start() {
	local node
	for node; do
		become $node &
		echo $! >/run/$node.pid
	done
}

running() {
	[ -e /run/$1.pid ] && [ -e "/proc/$(cat /run/$1.pid)" ]
}

# end_with SIGNAL NODE... signals all the nodes, and then waits for their end.
end_with() {
	local signal=$1 node
	shift
	for node; do
		kill -$signal "$(cat /run/$node.pid)" || true # it may have exited
	done
	for node; do
		while running $node; do
			usleep 50000
		done
		rm -f /run/$node.pid
	done
} 2>/dev/null

stop() {
	end_with TERM "$@"
}

crash() {
	end_with KILL "$@"
}

# ask NODE REQUEST [SECONDS] prints the answer to one of the requests in ../../service/requests.go.
ask() {
	${3:+timeout $3} wget -qO- "http://127.0.0.1:2310$((0x$1 - 9))/do/$2" 2>/dev/null || echo "error: no answer"
}

ready() {
	local node
	for node; do
		within 90 ok ask $node ready
	done
}

healthy() {
	ready a b c
	within 60 1 ask a tolerates
}

# logged NODE REGEXP prints whether the node's log has such a line.
logged() {
	succeeds grep -E "$2" /log/$1
}

show_warnings() {
	local node
	for node in a b c; do
		grep -sE 'WARN|ERROR|EXIT|panic' /log/$node | tail -n 14 | cut -c 1-600 | sed "s/^/  $node: /"
	done
}
