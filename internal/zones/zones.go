// Package zones embeds a time zone database, as TZif data by zone name.
//
// It is used when a change is proposed: the zone's data is replicated in the Raft log, because a
// state machine may depend only on its log (docs/internals/decisions/0015). The package never reads
// the host's database, which differs between machines. The data comes from the Go distribution and
// is in the public domain.
package zones

import (
	"archive/zip"
	"bytes"
	"cmp"
	_ "embed" // of the database
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"sync"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/spelling"
)

// Version is the version of the database. Later versions compare greater.
const Version = "2025c"

//go:embed zoneinfo.zip
var database []byte

// open reads the table of contents, once.
var open = sync.OnceValues(func() (*zip.Reader, error) {
	return zip.NewReader(bytes.NewReader(database), int64(len(database)))
})

// Find returns the TZif data of a zone, or a *budget.FieldError if the zone is unknown.
func Find(name string) ([]byte, error) {
	archive, err := open()
	if err != nil {
		return nil, fmt.Errorf("zones: %w", err)
	}
	var names []string
	for _, entry := range archive.File {
		names = append(names, entry.Name)
		if entry.Name != name || entry.FileInfo().IsDir() {
			continue
		}
		file, err := entry.Open()
		if err != nil {
			return nil, fmt.Errorf("zones: %s: %w", name, err)
		}
		defer file.Close()
		return io.ReadAll(io.LimitReader(file, budget.MaxZoneData))
	}
	return nil, unknownZone(name, names)
}

// unknownZone returns the error for a name that is not among names. It suggests an abbreviation
// only to correct the case, because a similar one is a different zone: PST is not a typo of EST.
func unknownZone(name string, names []string) *budget.FieldError {
	unknown := &budget.FieldError{Field: "zone", Value: fmt.Sprintf("%.40q", name),
		Allowed: "use the name of a zone in the time zone database " + Version +
			", such as Europe/Berlin"}
	switch meant := spelling.Nearest(name, names); {
	case isAbbreviation(cmp.Or(meant, name)) && !strings.EqualFold(meant, name):
		unknown.Allowed = "use your time zone's IANA name, such as America/Chicago, Europe/Berlin or " +
			"Asia/Tokyo, instead of an abbreviation or offset"
	case meant != "":
		unknown.Allowed = "did you mean " + meant + "? Otherwise " + unknown.Allowed
	}
	return unknown
}

// isAbbreviation reports whether a name ends in an abbreviation or offset, as EST and Etc/GMT+1 do.
func isAbbreviation(name string) bool {
	base := path.Base(name)
	return base == strings.ToUpper(base) && base != strings.ToLower(base)
}

// Check returns a *budget.FieldError for the first limit with an unknown zone, or nil.
func Check(b budget.Budget) error {
	for i, l := range b.Limits {
		if l.Zone == "" || l.Zone == budget.UTCZone {
			continue
		}
		if _, err := Find(l.Zone); err != nil {
			if unknown, ok := errors.AsType[*budget.FieldError](err); ok {
				unknown.Field = fmt.Sprintf("limits[%d].zone", i)
			}
			return err
		}
	}
	return nil
}
