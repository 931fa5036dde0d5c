# Sourced by the scripts in .ci, in the root of the checkout: finds the repository's modules.

# files PATTERN prints the matching files that git does not ignore, committed or not.
files() {
	local file
	git -c core.quotePath=false ls-files --cached --others --exclude-standard -- "$@" | sort -u |
		while IFS= read -r file; do [ ! -e "$file" ] || echo "$file"; done
}

# modules prints the directory of every module, including those under internal.
modules() { files go.mod '*/go.mod' | xargs -d '\n' dirname; }

# module_of DIR prints the directory of the module that contains DIR.
module_of() {
	local dir=$1
	until [ -f "$dir/go.mod" ] || [ "$dir" = . ]; do dir=$(dirname "$dir"); done
	echo "$dir"
}

# installable keeps, of the module directories in its input, all but the main module and those under internal.
installable() { grep -vE '^\.$|(^|/)internal(/|$)'; }

# nested_modules prints the nested modules that can be installed.
nested_modules() { modules | installable; }

# workspace DIR prints the GOWORK under which the module in DIR builds against the checkout. Only a
# nested module that is a command needs one, because go install forbids it to have a replace directive.
workspace() {
	if [[ $1 == */cmd/* ]]; then realpath -e "${1%/cmd/*}/go.work"; else echo off; fi
}

# pins DIR prints "PATH VERSION" for each module of this repository that the module in DIR requires.
pins() {
	awk -v main="$(GOWORK=off go list -m)" '{ sub(/^require /, "") }
		index($1 "/", main "/") == 1 && $2 ~ /^v[0-9]/ { print $1, $2 }' "$1/go.mod"
}

# fetch_from REPOSITORY makes the go command fetch this repository's modules from a local git
# repository, and never from a proxy or another host.
fetch_from() {
	local main
	main=$(GOWORK=off go list -m)
	export GOPRIVATE=${main%/*} GONOPROXY=${main%/*} GONOSUMDB=${main%/*} GIT_ALLOW_PROTOCOL=file \
		GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$1.insteadOf" GIT_CONFIG_VALUE_0="https://$main"
}
