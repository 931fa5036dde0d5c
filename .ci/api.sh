# Sourced after steps.sh: checks the API's generated code and the clients in other languages, and runs those against agents.

# conda-forge also supplies Python, with mypy, and Node.js, because Debian's is too old for ESLint.
need_api_tools() {
	local packages=(buf=1.66.0 grpcurl=1.9.3 hatchling=1.32.4 mypy=2.3.0 nodejs=26 pip python=3.11 ruff=0.16.9) missing=() tool dir
	dir=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-api-tools-$(cksum <<<"${packages[*]}" | cut -d' ' -f1)
	if [ ! -x "$dir/bin/mypy" ] && command -v micromamba >/dev/null; then
		micromamba create -y -q -p "$dir" --override-channels -c conda-forge "${packages[@]}"
	fi
	PATH=$dir/bin:$PATH
	for tool in buf grpcurl hatchling mypy npm python3 ruff; do
		command -v $tool >/dev/null || fail "$tool is missing: install micromamba, or put these in PATH: ${packages[*]}"
	done
	for tool in curl openssl; do
		command -v $tool >/dev/null || missing+=("$tool")
	done
	[ ${#missing[@]} = 0 ] || apt_install "${missing[@]}"
}

# The oldest and the newest version of Python that the client supports.
pythons=("$(sed -nE 's/^requires-python = ">=(.*)"/\1/p' examples/clients/pyproject.toml)" 3.15)

# need_python VERSION puts that Python first in PATH. It has an environment of its own, so that it does not depend on
# the versions for which mypy is built. The tests install the client from source, with any hatchling that runs there.
need_python() {
	local dir=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-python-$1
	if [ ! -x "$dir/bin/hatchling" ] && command -v micromamba >/dev/null; then
		micromamba create -y -q -p "$dir" --override-channels -c conda-forge hatchling pip "python=$1"
	fi
	PATH=$dir/bin:$PATH
	[[ $(python3 --version) == "Python $1."* ]] || fail "Python $1 is missing: install micromamba, or put it in PATH with pip and hatchling"
}

# Debian's nginx is unpacked and not installed, because installing it would start a server on port 80.
need_nginx() {
	PATH=$PATH:/usr/sbin:$tmp/nginx/usr/sbin
	command -v nginx >/dev/null && return
	apt_install libpcre2-8-0 # which also updates the lists of packages
	env -C "$tmp" apt-get download -qq -o APT::Sandbox::User="$(id -un)" nginx || fail "cannot download nginx: put it in PATH"
	dpkg -x "$tmp"/nginx_*.deb "$tmp/nginx"
}

# lint_python DIR lints and type-checks the Python files in a directory.
lint_python() (
	cd "$1"
	ruff check --no-cache --quiet ./*.py
	ruff format --no-cache --quiet --diff ./*.py
	mypy --cache-dir "$tmp/mypy" --strict --python-version "${pythons[0]}" ./*.py
)

# lint_clients checks a copy, so that node_modules and the tools' caches stay out of the checkout.
lint_clients() (
	cp examples/clients/clatter.{py,mjs} "$1"/*.{py,mjs,toml} "$1"/tsconfig.json "$tmp"
	cd "$tmp"
	lint_python .
	node_modules/.bin/eslint --max-warnings 0 ./*.mjs
	node_modules/.bin/tsc
)

need_node_modules() {
	cp internal/test/external/clients/package{,-lock}.json "$tmp"
	env -C "$tmp" npm ci --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier
}

# client_types prints the TypeScript declarations of clatter.mjs.
client_types() {
	cp examples/clients/clatter.mjs internal/test/external/clients/tsconfig{,.types}.json "$tmp"
	env -C "$tmp" node_modules/.bin/tsc -p tsconfig.types.json >&2
	echo '// Code generated from clatter.mjs by .ci/client-types. DO NOT EDIT.'
	cat "$tmp/types/clatter.d.mts"
}

# pack_clients TREE DIR builds the wheel and the npm tarball of a source tree into a directory.
pack_clients() {
	cp -r "$1/examples/clients" "$tmp/packed"
	cp "$1/LICENSE" "$tmp/packed"
	env -C "$tmp/packed" hatchling build --target wheel --directory "$2"
	env -C "$tmp/packed" npm pack --silent --offline --no-update-notifier --pack-destination "$2"
}

step_api() {
	need_api_tools
	env -C node/api/clatterv1 buf generate --output "$tmp"
	diff -u node/api/clatterv1/clatter.pb.go "$tmp/clatter.pb.go" || fail "the generated code is outdated: run go generate ./node/api/..."
	need_node_modules
	lint_clients internal/test/external/clients
	client_types >"$tmp/generated"
	diff -u examples/clients/clatter.d.mts "$tmp/generated" || fail "the declarations are outdated: run .ci/client-types"
}

# client_tests PART [FLAG]... runs the clients against agents, on each supported Python or on the one that PART selects.
client_tests() {
	local version status=0
	need_api_tools
	need_nginx
	need_node_modules
	pack_clients . "$tmp/packages"
	for version in $(printf '%s\n' "${pythons[@]}" | part "$1" 1); do
		(need_python "$version" && python3 --version &&
			CLIENT_PACKAGES=$tmp/packages NODE_PATH=$tmp/node_modules \
				go -C internal/test/external/clients test -count=1 -parallel 16 "${@:2}" .) || status=1 # the tests mostly wait
	done
	return $status
}

step_clients() { client_tests "${1:-}"; }
