#!/usr/bin/env bash
# build.sh VERSION ARCHITECTURE SOURCE OUT: builds a Debian package in the directory OUT, from the
# unpacked release archive SOURCE. SOURCE_DATE_EPOCH is the time of the release.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
architecture=$2 source=$3 out=$4

# debian_version converts the output of deploy/version.sh so that dpkg orders it as git does:
# 1.0.0~dev.20260131120000.gabc1234 < 1.0.0~rc.1 < 1.0.0~rc.1+3.gabc1234 < 1.0.0 < 1.0.0+3.gabc1234
debian_version() {
	if [[ $1 =~ ^v?[0-9]+\.[0-9] ]]; then
		sed -E 's/^v//; s/-dirty$/+dirty/; s/-([0-9]+)-(g[0-9a-f]+)/+\1.\2/; s/-/~/' <<<"$1"
	else # a name without a version number
		echo "0.0~git$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).$1"
	fi | tr -c 'A-Za-z0-9.+~\n' .
}
version=$(debian_version "$1")
maintainer='The leased project <https://github.com/leased-io/leased>'

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
doc=$root/usr/share/doc/leased
mkdir -p "$root"/{DEBIAN,usr/bin,usr/lib/systemd/system,etc/leased} "$doc"
cp -R "$source"/. "$doc"
mv "$doc/leased" "$root/usr/bin/leased"
cp "$doc/LICENSE" "$doc/copyright"
sed 's|/usr/local/bin/|/usr/bin/|' "$here/../leased.service" \
	>"$root/usr/lib/systemd/system/leased.service"
# If node.env changes, dpkg prompts on every host that has edited it, and unattended upgrades stop.
cp "$here/node.env" "$root/etc/leased"
cp "$here"/{postinst,prerm,postrm} "$root/DEBIAN"
echo /etc/leased/node.env >"$root/DEBIAN/conffiles"

gzip -9n >"$doc/changelog.gz" <<END
leased ($version) unstable; urgency=medium

  * Release $1. CHANGELOG.md lists the changes.

 -- $maintainer  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
END
(cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
kibibytes=$(find "$root"/{usr,etc} -type f -printf '%s\n' |
	awk '{ sum += int(($1 + 1023) / 1024) } END { print sum }')
cat >"$root/DEBIAN/control" <<END
Package: leased
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Installed-Size: $kibibytes
Depends: passwd
Recommends: ca-certificates
Section: net
Priority: optional
Homepage: https://github.com/leased-io/leased
Description: distributed rate limiter
 leased enforces rate limits, quotas and concurrency limits that many processes
 share. A Raft cluster leases parts of each limit to local limiters, which
 together never admit more than the limit.
 .
 This package contains the server, the command-line tools and a systemd unit.
END
chmod -R u=rwX,go=rX "$root"
chmod 755 "$root"/DEBIAN/{postinst,prerm,postrm} "$root/usr/bin/leased"
dpkg-deb --root-owner-group --build "$root" "$out/leased_${version}_$architecture.deb" >/dev/null
