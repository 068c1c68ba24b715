package backupschedule

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"time"
)

const (
	// timeLayout sorts by time, and has no character that a file system forbids.
	timeLayout = "20060102T150405Z"
	// abandonedAfter is the age at which a temporary file is certain to be left over from a crash.
	abandonedAfter = time.Hour
)

// fileName matches a backup, and the temporary file of one. Other files are never touched.
var fileName = regexp.MustCompile(
	`^(\.?)leased-(\d{8}T\d{6}Z)-([0-9a-f]{8})\.json(\.\w+)?$`)

// file is a backup in the directory.
type file struct {
	name      string
	cluster   string // the first 8 digits of the cluster's id; zeros if it had none
	taken     time.Time
	temporary bool
}

func shortID(cluster string) string { return fmt.Sprintf("%.8s", cmp.Or(cluster, "00000000")) }

func newFile(cluster string, taken time.Time) file {
	f := file{cluster: shortID(cluster), taken: taken}
	f.name = fmt.Sprintf("leased-%s-%s.json", taken.UTC().Format(timeLayout), f.cluster)
	return f
}

// list returns the backups and temporary files in dir, newest first.
func list(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, e := range entries {
		match := fileName.FindStringSubmatch(e.Name())
		if match == nil || !e.Type().IsRegular() || (match[1] == "") != (match[4] == "") {
			continue
		}
		if taken, err := time.Parse(timeLayout, match[2]); err == nil {
			files = append(files,
				file{name: e.Name(), cluster: match[3], taken: taken, temporary: match[1] != ""})
		}
	}
	slices.SortFunc(files, func(a, b file) int { return b.taken.Compare(a.taken) })
	return files, nil
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
