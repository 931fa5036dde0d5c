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

# A partial clone lacks objects, and git refuses to clone a repository of another user.
can_clone() { ! git config --get-regexp '^remote\..*\.promisor$' && git ls-remote . HEAD; } >/dev/null 2>&1

# reuse_flag prints the flag with which go test reuses only the results of this commit in the clone, because Go does not
# know what a test's subprocesses read. The flag -skip is part of the cache key, and its pattern matches no test.
reuse_flag() { if in_clone; then echo "-skip=^$(git rev-parse HEAD)\$"; else echo -count=1; fi; }

# lock_clone [FLAG]... locks the clone until the script ends. The flags are those of flock.
lock_clone() {
	mkdir -p "$clone"
	exec 9>"$clone.lock"
	flock "$@" 9
}

# continue_in_clone COMMIT [ARGUMENT]... makes the locked clone equal to the commit, and starts the script again there.
# Only the files that have not changed are kept. The repository is new, so nothing else remains of an earlier run.
continue_in_clone() {
	local commit=$1
	[ ! . -ef "$clone" ] || fail "$clone is replaced by each run; start this one in your own clone"
	unset $(git rev-parse --local-env-vars) # in a hook, they name the original repository

	rm -rf "$clone/.git"
	git clone -q --bare . "$clone/.git"
	cd "$clone"
	git config core.bare false
	git update-ref --no-deref HEAD "$commit"
	git reset -q --refresh # compares the contents, so that equal files keep their times
	git reset -q --hard
	git clean -qffdx

	echo "ci: checking $commit in $clone"
	CI_CLONE_PID=$$ exec bash ".ci/${0##*/}" "${@:2}"
}
