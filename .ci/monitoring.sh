# Sourced after steps.sh: checks the metrics, node/alerts.yml and node/grafana.json with promtool.

# need_promtool unpacks Debian's package into $tmp, because installing it would start a server.
# From Debian 13 on, promtool has a package of its own.
need_promtool() {
	local package=prometheus
	! command -v promtool >/dev/null || return 0
	apt_install # with no package, it only updates the package lists
	[ -z "$(apt-cache search --names-only '^promtool$')" ] || package=promtool
	(cd "$tmp" && apt-get download -qq "$package" && dpkg-deb -x "$package"_*.deb promtool) >"$tmp/apt.log" 2>&1 ||
		{ cat "$tmp/apt.log" && fail "cannot download $package"; }
	PATH=$PATH:$tmp/promtool/usr/bin
}

step_monitoring() {
	need_promtool
	promtool --version | sed -n 1p
	.ci/with-sqlite go test -tags promtool,sqlite -vet=off -count=1 -run '^TestMonitoring' ./node/nodetest
}
