package localagent

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/atomicfile"
)

// Build identifies a binary.
type Build struct {
	Version        string `json:"version"`
	ClusterVersion int    `json:"cluster_version"`
	// CommitTime is in RFC 3339 format and UTC, or empty if it is unknown.
	CommitTime string `json:"commit_time,omitempty"`
}

// commitEpoch is the commit's Unix time. deploy/release.sh sets it with a linker flag, because
// release binaries have no version control information.
var commitEpoch string

// CurrentBuild describes this binary, given its version.
func CurrentBuild(version string) Build {
	b := Build{Version: version, ClusterVersion: int(fsm.LatestVersion)}
	if seconds, err := strconv.ParseInt(commitEpoch, 10, 64); err == nil {
		b.CommitTime = time.Unix(seconds, 0).UTC().Format(time.RFC3339)
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.time" {
				b.CommitTime = s.Value
			}
		}
	}
	return b
}

// newerThan is a strict order, so binaries never replace each other's agents in a cycle.
func (b Build) newerThan(other Build) bool {
	return cmp.Or(cmp.Compare(b.ClusterVersion, other.ClusterVersion),
		semver.Compare(b.release(), other.release()), cmp.Compare(b.CommitTime, other.CommitTime)) > 0
}

// describeSuffix is what "git describe" appends to a tag. It does not mark a prerelease.
var describeSuffix = regexp.MustCompile(`(-\d+-g[0-9a-f]+)?(-dirty)?$`)

func (b Build) release() string {
	if !strings.Contains(b.Version, ".") {
		return "" // a commit hash may have only digits
	}
	return "v" + strings.TrimPrefix(describeSuffix.ReplaceAllString(b.Version, ""), "v")
}

// claimData records that a build opens the data, or fails if a newer one has upgraded it.
func (d Dir) claimData(b Build) error {
	text, _ := os.ReadFile(d.file(versionFile)) // without it, the node stops at the first newer entry
	if stored, _ := strconv.Atoi(strings.TrimSpace(string(text))); stored > b.ClusterVersion {
		return fmt.Errorf("%s has data of cluster version %d, but leased %s supports only %d: "+
			"upgrade leased, or set %s to another directory",
			d.path, stored, b.Version, b.ClusterVersion, StateDirEnv)
	}
	return atomicfile.WriteFile(d.file(versionFile), fmt.Appendln(nil, b.ClusterVersion), 0o600)
}
