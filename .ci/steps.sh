# Sourced first by the scripts that run steps: sets up the shell, and defines what steps have in common.
set -euo pipefail
cd -P "$(dirname "${BASH_SOURCE[0]}")/.." # go -C also resolves links
# Debug information takes a tenth of the compiler's time, and stack traces do not need it.
export GOFLAGS='-mod=readonly -tags=whitebox -gcflags=all=-dwarf=false' GOWORK=off CLATTER_TESTS=all
. .ci/modules.sh
. .ci/runner.sh

fail() {
	echo "ci: $*" >&2
	exit 1
}

command -v go >/dev/null || fail "Go 1.27 or newer is not installed"

apt_install() {
	local sudo=()
	command -v apt-get >/dev/null || fail "install $* first: there is no apt-get to do it"
	[ "$(id -u)" = 0 ] || sudo=(sudo -n)
	echo "installing $*"
	{
		"${sudo[@]}" apt-get update -qq &&
			"${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 "$@"
	} >"$tmp/apt.log" 2>&1 || { cat "$tmp/apt.log" && fail "cannot install $*"; }
}

# The race detector needs cgo.
need_gcc() { command -v gcc >/dev/null || apt_install gcc libc6-dev; }
need_namespaces() { { command -v ip && command -v nft; } >/dev/null || apt_install iproute2 nftables; }

# readme_tests runs the test command of README.md, word for word, with any further flags.
readme_tests() {
	local command
	command=$(grep -m1 -oE '^go test \./\.\.\.[^#]*' README.md) || fail "README.md has no line that starts with 'go test ./...'"
	echo "$command" "$@"
	$command "$@"
}

# sqlite_tests [FLAG]... runs the tests that need SQLite: two external packages, and the files with the tag sqlite.
# With the tag promtool, it shares a compilation with the step monitoring.
sqlite_tests() {
	local flags=(-vet=off -count=1 -timeout 2h "$@") tagged names status=0
	tagged=$(files '*_test.go' | xargs -d '\n' awk 'FNR == 1 && $0 == "//go:build sqlite" { print "./" FILENAME }')
	names=$(sed -nE 's/^func ((Test|Example)\w*)\(.*/\1/p' $tagged </dev/null | paste -sd '|')
	go -C internal/test/external test "${flags[@]}" ./databases/sqlite ./matrix || status=1
	.ci/with-sqlite go test -tags promtool,sqlite "${flags[@]}" -run "^($names)\$" $(dirname $tagged | sort -u) || status=1
	return $status
}

# These packages of internal/test/external need nothing but Go. rig_tests [FLAG]... tests them.
rigs=(./changedtests ./citest ./costtest ./fleettest ./modeltest ./scale ./soak/... ./valuetest)
rig_tests() { go -C internal/test/external test -vet=off -count=1 -timeout 2h "$@" "${rigs[@]}"; }

tested_packages() { go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...; }

# These packages are single-threaded, or do their work in other processes.
sequential='/internal/(core/(sim|sim/planted|founding|voters|replica)|forming/explore|machine|test/(tidy|doccheck))$'

# race_packages prints the packages in which the race detector has the most to find.
race_packages() { tested_packages | grep -vE "$sequential"; }

# The arithmetic of signatures is not instrumented, because it shares no memory. With instrumentation it is
# so slow that seven Byzantine replicas overload a processor, and their leases run out.
race_flags='-race -gcflags=.../edwards25519/...=-race=false -gcflags=.../curve25519-voi/...=-race=false'
export race_flags

# need_race_detector prepares the shell for race_flags. Uninstrumented code would otherwise call allocators that
# do not inform the detector, which then reports a race with the previous object at the same address.
need_race_detector() {
	need_gcc
	export GOEXPERIMENT=nosizespecializedmalloc
}

# race PACKAGE [FLAG]... tests one package under the race detector. A package that uses synctest
# gets one processor: with two, the detector crashes on a bubble's timers (golang/go#78156).
# The two skipped tests would take many minutes, and smaller transfers run the same code.
race() {
	local cpu=()
	[[ $(go list -f '{{.TestImports}} {{.XTestImports}}' "$1") != *@(testing/synctest|node/nodetest)* ]] || cpu=(-cpu 1)
	go test $race_flags -count=1 -timeout 2h -skip '^TestALargeStateStreams' "${cpu[@]}" "$@"
}

# race_each [FLAG]... does that for each package in its input, one on each processor.
race_each() {
	export -f race
	xargs -P "$(nproc)" -I {} bash -c 'race "$@"' race {} "$@"
}

# go_for OS/ARCH MODULE COMMAND [ARGUMENT]... runs go vet or go build in a module for a platform, without optimizing.
# go vet also finds what does not compile there, and generates no code for the tests.
go_for() {
	echo "$1: go $3 in module $2"
	GOWORK=$(workspace "$2") GOOS=${1%/*} GOARCH=${1#*/} go -C "$2" "$3" -tags sqlite,upgrade,whitebox -gcflags='all=-N -l -dwarf=false' "${@:4}"
}

# simulate FLAG... runs the simulator's seed sweeps.
simulate() {
	echo "go test ./consensus/internal/core/sim $*"
	go test ./consensus/internal/core/sim -count=1 -timeout 2h "$@"
}
sweeps='^(TestNoSeed|TestVotesChange|TestAMajority)'

# test_files [FLAG]... PACKAGE... prints the paths of the packages' test files.
test_files() {
	go list -f '{{range .TestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}' "$@" | sed '/^$/d'
}

# fuzz_targets prints "./package FuzzName" for every fuzz target of the current module.
fuzz_targets() {
	local dir file
	test_files ./... |
		while IFS= read -r file; do
			dir=${file%/*}
			sed -nE "s|^func (Fuzz\w*)\(.*|.${dir#"$PWD"} \1|p" "$file"
		done | sort
}

# fuzz COUNT gives each target on its input COUNT inputs. It uses a count because, up to Go 1.26,
# a time limit that expires during an input fails the test (golang/go#75804).
fuzz() {
	local package target ran=0
	while read -r package target; do
		echo "go test $package -run '^\$' -fuzz '^$target\$' -fuzztime ${1}x"
		go test "$package" -run '^$' -fuzz "^$target\$" -fuzztime "${1}x" >"$tmp/fuzz.log" 2>&1 </dev/null || { cat "$tmp/fuzz.log" && return 1; }
		ran=$((ran + 1))
	done
	[ $ran != 0 ] || fail "no fuzz targets were found"
}
