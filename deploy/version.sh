#!/usr/bin/env bash
# version.sh: prints the version of this source tree. It needs neither tags nor git history.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

next=$(sed -n 's/^const nextRelease = "\(.*\)"$/\1/p' cmd/leased/version.go)
if [[ ! -e .git ]] || ! commit=$(git describe --always --dirty --abbrev=8 --exclude '*' 2>/dev/null); then
	echo "$next-dev"
	exit
fi
time=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd)
# The tag of an earlier release does not name the commits after it.
git describe --tags --dirty --exact-match --match 'v[0-9]*' 2>/dev/null ||
	git describe --tags --dirty --match "$next" --match "$next-*" 2>/dev/null ||
	echo "$next-dev.$time.g$commit"
