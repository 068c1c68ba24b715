#!/usr/bin/env bash
# make.sh COMMIT writes the fixtures of a release: what its own code leaves on disk.
set -euo pipefail
commit=${1:?the commit of the release}
here=$(cd "$(dirname "$0")" && pwd)
out=$(dirname "$here")/$commit
if [[ -n $(git -C "$here" ls-files "$out") ]]; then
	echo "make.sh: $commit has fixtures, which are never regenerated" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
checkout=$work/$commit

# build COMMIT NAME checks out a release, and builds its command as bin/NAME of $checkout.
build() {
	mkdir "$work/$1"
	git -C "$(git -C "$here" rev-parse --show-toplevel)" archive "$1" | tar -x -C "$work/$1"
	"$here/../../../pin-versions.sh" "$work/$1"
	go build -C "$work/$1" -trimpath -o "$checkout/bin/$2" ./cmd/leased
}

build "$commit" leased
if [[ $commit == 7f04b8db ]]; then # its fixtures include the agents of 0.3.0 and 0.4.0: older.go
	build 88e7013e leased-88e7013e
	build 834191e4 leased-834191e4
fi
mkdir "$checkout/fixtures"
cp "$here"/*.go "$checkout/fixtures/"
rm -rf "$out"
mkdir "$out"
git -C "$here" show "$commit:go.mod" >"$out/release.mod"
cd "$checkout"
tags=""
[[ -e fsm/version.go ]] || tags=first
[[ ! -e fsm/virtualkeys.go ]] || tags=version7
[[ ! -e fsm/spend.go ]] || tags+=,version8
[[ ! -e fsm/sources.go ]] || tags+=,version9
go run -trimpath -tags "$tags" ./fixtures "$out"
