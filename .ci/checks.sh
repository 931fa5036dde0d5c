# Sourced after steps.sh: the steps of .ci/run and .ci/release-check.
. .ci/api.sh
. .ci/clone.sh
. .ci/databases.sh
. .ci/monitoring.sh
. .ci/s3.sh
export GOGC=${GOGC:-300} # trades memory for processor time, in the toolchain and the tests

# The other steps use real time or the network, or choose their ports from the same range, so they run in turn.
# These can wait long for a processor, so their tests need a -timeout of hours.
background_steps=(vet lint imports matrix simulator operations 32bit cross)

step_downloads() {
	local module
	need_gcc # first of all, because Go caches builds with and without cgo separately
	for module in $(modules | grep -v /cmd/); do go -C "$module" mod download; done
	.ci/lint --install
}

step_gofmt() {
	local bad
	bad=$(files '*.go' | xargs -d '\n' gofmt -l)
	[ -z "$bad" ] || fail "gofmt would change:"$'\n'"$bad"
}

# The step lint type-checks and vets the nested modules. Vetting for a 32-bit system finds constants that overflow there.
# The second command checks the tests as users run them, without the tag whitebox.
step_vet() {
	go_for linux/386 . vet ./...
	go_for linux/386 . vet -tags '' $(git grep -l '^//go:build whitebox' -- '*.go' | xargs -d '\n' dirname | sort -u | sed 's|^|./|')
}

step_lint() { .ci/lint; }

step_workflows() {
	local version=1.7.12
	local dir=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-actionlint-$version
	if [ ! -x "$dir/bin/actionlint" ]; then
		if command -v micromamba >/dev/null; then
			micromamba create -y -q -p "$dir" --override-channels -c conda-forge "actionlint=$version"
		else
			GOBIN=$dir/bin go install "github.com/rhysd/actionlint/cmd/actionlint@v$version"
		fi
	fi
	"$dir/bin/actionlint" .github/workflows/*.yml
}

need_dig() { command -v dig >/dev/null || apt_install bind9-dnsutils; }

# The README's tests, with the large ones. A part has about $large_tests of those.
step_test() {
	local large_tests=120 parts flags=(-timeout 20m -vet=off) # vet is a step of its own
	need_dig # or the DNS server's test with it is skipped
	need_namespaces # likewise the tests with UDP blocked
	go test -count=1 -vet=off -v ./internal/test/kit/netns >"$tmp/out" || { cat "$tmp/out" && return 1; }
	! grep -B 1 -e '--- SKIP' "$tmp/out" || fail "the tests that need a network namespace would be skipped; allow user namespaces, or run as root"

	if [ $# = 1 ]; then
		parts=$(test_files ./... | xargs -d '\n' grep -hE '^[[:space:]]testsize\.Large' | awk -v size=$large_tests 'END { print int(NR / size) + 1 }')
		CLATTER_TESTS=$(($1 % parts + 1))/$parts
		flags+=("$(reuse_flag)")
	else
		flags+=(-count=1)
	fi
	echo "CLATTER_TESTS=$CLATTER_TESTS"
	readme_tests "${flags[@]}"
}

# require_tests MODULE PACKAGE PATTERN runs the tests that match, and fails if there is none or one is skipped.
require_tests() {
	go -C "$1" test -vet=off -count=1 -v -run "$3" "$2" >"$tmp/out" || { cat "$tmp/out" && return 1; }
	grep -E '^(--- |ok)' "$tmp/out"
	grep -q '^--- PASS' "$tmp/out" && ! grep -B 1 -e '--- SKIP' "$tmp/out" || fail "$2 has no test that matches $3, or has skipped one"
}

# The files that each release wrote, in every format. Some of these tests are large.
step_golden() {
	need_namespaces
	require_tests . ./node '^TestAReleased'
	require_tests . ./internal/test/kit/aged '^TestTheStateThatEachReleaseWrote'
	require_tests consensus/bft/replica . '^TestReleasedDirectories'
}

# The manual's snippets compile.
step_snippets() {
	go mod download # the test builds them without the network
	require_tests . ./internal/test/doccheck '^TestSnippets'
}

step_quickstart() {
	go build -o "$tmp/quickstart" ./examples/quickstart # the time limit below is not for compiling
	timeout 60 go run ./examples/quickstart | tee "$tmp/out"
	[ "$(tail -n 1 "$tmp/out")" = 'quickstart: ok' ] || fail "the quickstart did not end with 'quickstart: ok'"

	# With -serve, Ctrl-C ends it with status 0.
	timeout --foreground -s KILL 60 "$tmp/quickstart" -nodes 3 -serve >"$tmp/served" &
	local pid=$!
	until grep -qs serving "$tmp/served"; do
		kill -0 $pid 2>/dev/null || { cat "$tmp/served" && fail "quickstart -serve did not start serving"; }
		sleep 0.1
	done
	kill -INT $pid
	wait $pid || fail "quickstart -serve ended with status $? after an interrupt"
	tail -n 1 "$tmp/served"
}

# The last release's programs, the rolling upgrades, and the data of all minor releases. A part has the data of only
# the last release and one older one.
step_compat() { .ci/upgrade-check -short ${1:+-older "$1"}; }

step_size() {
	local max_bytes=23700000 max_modules=24 module bytes count
	module=$(go list -m)
	cp .ci/testdata/minimal/main.go go.sum "$tmp"
	go -C "$tmp" mod init minimal 2>/dev/null
	go -C "$tmp" mod edit -require "$module@v0.0.0" -replace "$module=$PWD"
	go -C "$tmp" mod tidy
	go -C "$tmp" build -ldflags='-s -w' -o minimal .
	bytes=$(wc -c <"$tmp/minimal")
	count=$(go -C "$tmp" mod edit -json | awk '/^\t"/ { inside = /"Require"/ } inside && /"Path"/ { n++ } END { print n + 0 }')
	echo "minimal program: $bytes bytes stripped (limit $max_bytes), $count modules in go.mod (limit $max_modules)"
	[ "$bytes" -le $max_bytes ] || fail "the minimal program is too large"
	[ "$count" -ge 1 ] && [ "$count" -le $max_modules ] || { cat "$tmp/go.mod" && fail "the minimal program must require 1 to $max_modules modules"; }
}

step_imports() { .ci/import-cost; }

step_install() { .ci/install-check; }

step_rigs() {
	rig_tests
	go test -tags procedures -vet=off -count=1 -short -run '^TestVotersUnderAMemoryCap$' ./internal/test/memory
}

step_sqlite() { sqlite_tests; }

# The nested modules, and the comparison with robfig/cron. The other external tests have steps of their own.
step_modules() {
	local module
	need_namespaces
	for module in $(nested_modules); do
		GOWORK=$(workspace "$module") go -C "$module" test -count=1 ./...
	done
	go -C internal/test/external test -count=1 ./robfigtest
}

# The file is unpacked beside the program, as need_nginx does it. Installing the package would start a server on port 80.
need_proxy_params() {
	[ ! -e "$(dirname "$(command -v nginx)")/../../etc/nginx/proxy_params" ] || return 0
	env -C "$tmp" apt-get download -qq -o APT::Sandbox::User="$(id -un)" nginx nginx-common || fail "cannot download nginx-common"
	dpkg -x "$tmp"/nginx_*.deb "$tmp/nginx"
	dpkg -x "$tmp"/nginx-common_*.deb "$tmp/nginx"
	PATH=$tmp/nginx/usr/sbin:$PATH
}

browser_tests() {
	command -v chromium >/dev/null || apt_install chromium
	need_nginx
	need_proxy_params
	go -C internal/test/external/browser test -count=1 -parallel 4 "$@" .
}

step_browser() { browser_tests; }

# The short and LargeRaced tests of the main module, under the race detector. A part has up to 16 packages.
step_race() {
	local packages
	need_dig
	need_namespaces
	need_race_detector
	packages=$(race_packages | part "${1:-}" 16)
	go list $race_flags -export -test $packages >/dev/null # or two commands would compile the same imports at once
	race_each -short -vet=off <<<"$packages"
}

# The same for the tests with SQLite, the rigs and the nested modules. A part has up to three of these.
step_race_modules() {
	local suite flags=($race_flags -count=1 -cpu 1 -short -vet=off) status=0
	need_namespaces
	need_race_detector
	for suite in $({ printf '%s\n' sqlite rigs && nested_modules; } | part "${1:-}" 3); do
		case $suite in
		sqlite) sqlite_tests "${flags[@]}" ;;
		rigs) rig_tests "${flags[@]}" ;;
		*) GOWORK=$(workspace "$suite") go -C "$suite" test "${flags[@]}" ./... ;;
		esac || status=1
	done
	return $status
}

# Every cell of the matrix, and every case of a full site. A part has a tenth of the cells.
step_matrix() {
	local matrix=(go -C internal/test/external test -vet=off -count=1 -timeout 2h ./matrix)
	if [ $# = 1 ]; then
		"${matrix[@]}" -matrix.sample "$1"
	else
		"${matrix[@]}" -matrix.all
		go test -vet=off -count=1 -timeout 2h ./node/nodetest -run TestAFullSiteKeepsServing -fullsite.all
	fi
}

# The step test runs the first 100 seeds. This runs 200 more, and a power loss at every disk operation. A part has 50
# of the 2000 seeds in .ci/long. Below 100 seeds the tests do not demand that every kind of event occurs.
step_simulator() {
	if [ $# = 1 ]; then
		simulate -run "$sweeps" -sim.seed $((100 + $1 % 38 * 50)) -sim.seeds 50 -sim.steps 10000
	else
		simulate -sim.seed 100 -sim.seeds 200 -sim.steps 10000 -sim.crashes 0
	fi
}

# 20 of the 2000 seeds in .ci/long. Each part has others.
step_operations() {
	go test ./node/nodetest -vet=off -count=1 -timeout 2h -run '^TestOperations' -operations.seed $((${1:-0} % 100 * 20)) -operations.seeds 20
}

# The state machine, the log and the golden files on a 32-bit system, where a value can also overflow at run time.
step_32bit() {
	export GOARCH=386
	go test -vet=off -count=1 -timeout 2h -short ./internal/{codec,command,wire} ./internal/machine/... ./consensus/internal/core/wal
	go test -vet=off -count=1 -timeout 2h -run '^TestAReleased' ./node ./internal/machine
}

# The library and both commands compile for arm64, macOS and Windows.
step_cross() {
	local platform
	for platform in linux/arm64 darwin/arm64 windows/amd64; do
		go_for $platform . build $(go list -f '{{if .GoFiles}}{{.ImportPath}}{{end}}' ./{node,membership,consensus,transport,workqueue}/...)
		go_for $platform consensus/bft/replica/cmd/clatter-bft build -o /dev/null .
	done
}

# The upgrade and the rollback, also with crashes and in Byzantine mode, and the data of every release.
# .ci/long has the deploys that skip a release.
step_upgrade() { .ci/upgrade-check -skip 'Skip(s|ped)'; }

# Five processes under random faults, in network namespaces of their own.
step_soak() {
	need_namespaces
	go -C internal/test/external test ./soak -vet=off -count=1 -v -run '^TestSoak$' -soak.duration 3m -timeout 30m
}

# Processes with the memory sizes of the examples survive a full state and its restore, and drain a fan-out that has filled it.
# A voter takes four loads under RLIMIT_DATA. .ci/long has further sizes, and the crash loops.
step_memory() {
	local tests='^TestVoters|^TestAFanOut|^TestAFullStateKills/tasks-100B|^TestAFullStateKills/keys-4kB|^TestAFullStateIsRestored/4000|^TestTheExamples'
	go test -tags procedures -vet=off -count=1 -timeout 60m -v -run "$tests" ./internal/test/memory
}
