# Sourced by .ci/kernels: downloads and unpacks Debian's packages in the current directory, without changing the host's packages or lists.

# use_suite SUITE fetches the suite's list from the host's mirror, and sets $apt to the options that select it.
use_suite() {
	local mirror
	mirror=$(apt-get indextargets --no-release-info --format '$(RELEASE) $(REPO_URI)' | awk '$1 == "bookworm" && $2 ~ /\/debian\/$/ && !seen++ { print $2 }')
	[ -n "$mirror" ] || fail "apt's sources name no mirror of Debian 12; run this on Debian 12, such as in the image golang:1.27-bookworm"

	mkdir -p apt/lists/partial
	echo "deb $mirror $1 main" >apt/sources
	apt=(-o "Dir::Etc::sourcelist=$PWD/apt/sources" -o Dir::Etc::sourceparts=- -o "Dir::State::lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt")
	apt+=(-o Dir::State::status=/dev/null) # an installed package may be newer than the suite's
	apt-get "${apt[@]}" update -qq --error-on=any
}

# unpack PACKAGE... unpacks the packages into ./debian.
unpack() {
	local file
	apt-get "${apt[@]}" download -qq "$@"
	for file in *.deb; do
		dpkg -x "$file" debian
	done
}

# unpack_kernel SUITE METAPACKAGE unpacks the kernel and the modules to which the metapackage refers.
unpack_kernel() {
	local packages
	use_suite "$1"
	packages=$(apt-cache "${apt[@]}" depends --recurse --important "$2" | grep -E '^linux-(image|binary|modules)-[0-9]')
	unpack $packages
}
