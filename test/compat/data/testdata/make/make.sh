#!/usr/bin/env bash
# make.sh COMMIT writes the fixtures of a new release: what its own code leaves on disk.
set -euo pipefail
commit=${1:?the commit of the release}
here=$(cd "$(dirname "$0")" && pwd)
out=$(dirname "$here")/$commit
if [[ -n $(git -C "$here" ls-files "$out") ]]; then
	echo "make.sh: $commit has fixtures, which are never regenerated" >&2
	exit 1
fi
checkout=$(mktemp -d)
trap 'rm -rf "$checkout"' EXIT

git -C "$(git -C "$here" rev-parse --show-toplevel)" archive "$commit" | tar -x -C "$checkout"
mkdir "$checkout/fixtures"
cp "$here"/*.go "$checkout/fixtures/"
rm -rf "$out"
mkdir "$out"
cd "$checkout"
cp go.mod "$out/release.mod"
go build -trimpath -o bin/leased ./cmd/leased
go run -trimpath ./fixtures "$out"
