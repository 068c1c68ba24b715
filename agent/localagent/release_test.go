package localagent

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// TestReleasesAreOrderedByCommitTime: release binaries had no commit time, so an upgraded package
// kept using the old agent.
func TestReleasesAreOrderedByCommitTime(t *testing.T) {
	script, err := os.ReadFile("../../deploy/release.sh")
	// The linker ignores a flag that names no variable.
	flag := reflect.TypeFor[Build]().PkgPath() + ".commitEpoch=$SOURCE_DATE_EPOCH"
	if err != nil || !strings.Contains(string(script), flag) {
		t.Errorf("release.sh does not set %s: %v", flag, err)
	}
	t.Cleanup(func() { commitEpoch = "" })
	commitEpoch = "1700000000"
	older := CurrentBuild("fffffff")
	commitEpoch = "1700000001"
	if newer := CurrentBuild("0000000"); !newer.newerThan(older) {
		t.Errorf("%+v is not newer than %+v", newer, older)
	}
}
