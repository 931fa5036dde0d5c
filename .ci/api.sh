# Sourced by .ci/run: checks the API's generated code, and calls agents with clients in other languages.

need_api_tools() {
	local packages=(buf=1.66.0 grpcurl=1.9.3) missing=() tool
	local dir=${XDG_CACHE_HOME:-$HOME/.cache}/clatter-api-tools
	PATH=$PATH:$dir/bin
	if ! { command -v buf && command -v grpcurl; } >/dev/null; then
		command -v micromamba >/dev/null || fail "install micromamba, or put buf and grpcurl in PATH"
		micromamba create -y -q -p "$dir" --override-channels -c conda-forge "${packages[@]}"
	fi
	for tool in curl npm openssl python3; do # npm brings Node.js
		command -v $tool >/dev/null || missing+=("$tool")
	done
	[ ${#missing[@]} = 0 ] || apt_install "${missing[@]}"
}

step_api() {
	local clients=node/api/testdata/clients
	need_api_tools
	env -C node/api/clatterv1 buf generate --output "$tmp"
	diff -u node/api/clatterv1/clatter.pb.go "$tmp/clatter.pb.go" || fail "the generated code is outdated: run go generate ./node/api/..."
	cp $clients/package{,-lock}.json "$tmp"
	env -C "$tmp" npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier
	NODE_PATH=$tmp/node_modules go test ${CI_TEST_FLAGS:-} -count=1 -parallel 4 ./$clients
}
