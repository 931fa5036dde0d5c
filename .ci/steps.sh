# Sourced by .ci/run and .ci/long: the step runner, and the steps that both use.
# A step is a function step_NAME. It runs in a subshell, with a directory of its own in $tmp.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export GOFLAGS=-mod=readonly GOWORK=off
. .ci/modules.sh

fail() {
	echo "ci: $*" >&2
	exit 1
}

command -v go >/dev/null || fail "Go 1.26 or newer is not installed"

# run_steps runs the steps in its arguments, or else all of $steps. A failure does not stop
# the later steps, so one run reports everything.
run_steps() {
	local name began status result summary=() failed=()
	[ $# != 0 ] || set -- "${steps[@]}"
	for name; do
		[[ " ${steps[*]} " == *" $name "* ]] || fail "unknown step '$name'; usage: $0 [STEP]...; the steps are: ${steps[*]}"
	done
	go version
	for name; do
		echo "=== $name"
		began=$SECONDS
		tmp=$(mktemp -d)
		set +e # inside a condition or before ||, set -e would have no effect on the step
		(
			set -e
			"step_${name//-/_}"
		)
		status=$?
		set -e
		result=ok
		[ ! -e "$tmp/skipped" ] || result=skipped
		[ $status = 0 ] || { result=FAILED && failed+=("$name"); }
		rm -rf "$tmp"
		summary+=("$(printf '%-14s %-7s %4d s' "$name" $result $((SECONDS - began)))")
		echo "--- ${summary[-1]}"
	done
	echo "=== summary"
	printf '%s\n' "${summary[@]}"
	[ ${#failed[@]} = 0 ] || fail "FAILED after $SECONDS s; to repeat: ${sample:+CI_SAMPLE=$sample }$0 ${failed[*]}"
	echo "ci: all green in $SECONDS s"
}

# need_shared ends the step as skipped if there is no ../shared at all. If the directory
# exists, a missing script in it is a failure.
need_shared() {
	[ ! -e ../shared ] && [ ! -L ../shared ] || return 0
	echo "skipped: there is no ../shared beside this checkout"
	touch "$tmp/skipped"
	exit 0
}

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

# readme_tests runs the test command of README.md, word for word, with any further flags.
readme_tests() {
	local command
	command=$(grep -m1 -oE '^go test \./\.\.\.[^#]*' README.md) || fail "README.md has no line that starts with 'go test ./...'"
	echo "$command" "$@"
	$command "$@"
}

# race_packages prints the packages that are worth running under the race detector. The
# simulator and the cores are single-threaded.
race_packages() {
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... |
		grep -vE '/internal/(sim|machine|founding|voters|replica|tidy|doccheck)$'
}

# race PACKAGE [FLAG]... tests one package under the race detector. A package that uses synctest
# gets one processor: with two, the detector crashes on a bubble's timers (golang/go#78156).
race() {
	local cpu=()
	[[ $(go list -f '{{.TestImports}} {{.XTestImports}}' "$1") != *testing/synctest* ]] || cpu=(-cpu 1)
	go test -race -count=1 -timeout 60m "${cpu[@]}" "$@"
}

# simulate FLAG... runs the simulator's seed sweeps.
simulate() {
	echo "go test ./internal/sim $*"
	go test ./internal/sim -count=1 -timeout 60m "$@"
}
sweeps='^(TestNoSeed|TestVotesChange|TestAMajority)'

# test_files [FLAG]... PACKAGE... prints the paths of the packages' test files.
test_files() {
	go list -f '{{range .TestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}' "$@" | sed '/^$/d'
}

# fuzz_targets prints "./package FuzzName" for every fuzz target of the main module.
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
