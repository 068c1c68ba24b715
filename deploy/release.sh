#!/usr/bin/env bash
# release.sh VERSION GOOS/GOARCH...: writes an archive, a wheel and an npm package for each platform,
# a Debian package and a container image for each Linux, the pure clients, and their checksums to
# release/. The binaries are static, and the same source gives the same bytes.
# CLIENTS selects the client packages.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=$1
shift

fail() {
	echo "release: $1" >&2
	exit 1
}

# A missing tool is reported before the long build, and before the previous release is deleted.
clients=${CLIENTS:-all}
[[ $clients =~ ^(all|python|none)$ ]] || fail "CLIENTS is '$clients': it must be all, python or none"
[[ $clients == none ]] || python3 -c 'import hatchling' 2>/dev/null ||
	fail "the wheels and npm packages need Python with hatchling: run make release, or set CLIENTS=none"
[[ $clients != all ]] || npm --version &>/dev/null ||
	fail "the npm packages need npm: install it, or set CLIENTS=python"

out=$PWD/release
rm -rf "$out"
mkdir "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The date of every file in the packages.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || echo 0)}
export SOURCE_DATE_EPOCH

# The files that every archive has beside its binary.
common=$work/common
mkdir "$common"
cp -R LICENSE README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md docs examples deploy "$common"

# The chart, the manifests and their manual name the image of this release.
tag=${version#v}
tag=${tag//[^A-Za-z0-9._-]/_}
for file in deploy/{helm/leased/Chart,kubernetes,sidecar}.yaml docs/operations/kubernetes.md; do
	sed -E "s,(^appVersion: \"|/leased:)[0-9.]+,\1$tag," "$file" >"$common/$file"
done

# A link to a file that the archive lacks, such as source code, points to the repository instead.
repository=https://github.com/leased-io/leased/blob/$(git rev-parse HEAD 2>/dev/null || echo HEAD)
(cd "$common" && grep -roE --include='*.md' '\]\([^):#]+' . | sort -u) |
	while IFS=: read -r page link; do
		link=${link#](}
		[[ ! -e $common/${page%/*}/$link ]] || continue
		target=${page%/*}/$link
		target=$(sed -E -e 's|^\./||' -e :up -e 's|[^/.][^/]*/\.\./||' -e 't up' <<<"$target")
		text=$(<"$common/$page")
		text=${text//"]($link)"/"]($repository/$target)"}
		printf '%s\n' "${text//"]($link#"/"]($repository/$target#"}" >"$common/$page"
	done

# A local agent is replaced by a binary with a later commit time.
commit_time=github.com/leased-io/leased/agent/localagent.commitEpoch=$SOURCE_DATE_EPOCH
binaries=()
for platform in "$@"; do
	system=${platform%/*} processor=${platform#*/}
	name=leased-$version-$system-$processor
	binary=$work/$name/leased
	[[ $system != windows ]] || binary+=.exe
	cp -R "$common" "$work/$name"
	CGO_ENABLED=0 GOOS=$system GOARCH=$processor go build -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.version=$version -X $commit_time" -o "$binary" ./cmd/leased
	binaries+=("$platform=$binary")
	tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX \
		--mtime="@$SOURCE_DATE_EPOCH" -c "$name" | gzip -n >"$out/$name.tar.gz"
	if [[ $system == linux ]]; then
		go -C tools/image run . -binary "$binary" -arch "$processor" \
			-tag "localhost/leased:$tag" -o "$out/$name.image.tar"
	fi
	if [[ $system == linux ]] && command -v dpkg-deb >/dev/null; then
		case $processor in
		386) architecture=i386 ;;
		arm) architecture=armhf ;;
		*) architecture=$processor ;;
		esac
		deploy/debian/build.sh "$version" "$architecture" "$work/$name" "$out"
	fi
	echo "release: $name"
done
if [[ $clients != none ]]; then
	python3 -B sdk/python/backend/leased_release.py "$version" "$out" "${binaries[@]}" --clients="$clients"
	echo "release: client packages"
fi
(cd "$out" && sha256sum -- * >SHA256SUMS)
