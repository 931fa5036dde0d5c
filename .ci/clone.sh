# Sourced after steps.sh: moves a run into one lasting clone.
#
# Go's caches depend on the path of the source, and on the times of the files that tests read. In a new clone they
# would hold none of this repository's code.

clone=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-ci

in_clone() { [ "${CI_CLONE_PID:-}" = $$ ]; }

has_changes() {
	local changes
	changes=$(git status --porcelain --untracked-files=normal) || fail "cannot tell whether the work tree has changes"
	[ -n "$changes" ]
}

# lock_clone [FLAG]... locks the clone until the script ends. The flags are those of flock.
lock_clone() {
	mkdir -p "$clone"
	exec 9>"$clone.lock"
	flock "$@" 9
}

# continue_in_clone [ARGUMENT]... makes the locked clone equal to HEAD, and starts the script again there.
# Only the files that have not changed are kept. The repository is new, so nothing else remains of an earlier run.
continue_in_clone() {
	local commit
	[ ! . -ef "$clone" ] || fail "$clone is replaced by each run; start this one in your own clone"
	commit=$(git rev-parse HEAD)
	unset $(git rev-parse --local-env-vars) # in a hook, they name the original repository

	# Go does not know what a test's subprocesses read, so a result may be reused only for the same commit.
	[ "$(cat "$clone/.git/HEAD" 2>/dev/null)" = "$commit" ] || go clean -testcache

	rm -rf "$clone/.git"
	git clone -q --bare . "$clone/.git"
	cd "$clone"
	git config core.bare false
	git update-ref --no-deref HEAD "$commit"
	git reset -q --refresh # compares the contents, so that equal files keep their times
	git reset -q --hard
	git clean -qffdx

	echo "ci: checking $commit in $clone"
	CI_CLONE_PID=$$ exec bash ".ci/${0##*/}" "$@"
}
