package trafficlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The formats of a log. Formats also lists those of load balancers.
const (
	FormatCombined = "combined" // nginx and Apache, including common and vhost_combined
	FormatW3C      = "w3c"      // the W3C extended format of CloudFront and IIS
	FormatJSON     = "json"
	FormatCSV      = "csv"
	FormatGateway  = "gateway"
)

const (
	// DefaultSortBuffer covers 12 s of disorder at 20,000 requests a second, and 4 min at 1,000.
	DefaultSortBuffer = 250_000
	// maxSortBuffer needs several gigabytes when it is full.
	maxSortBuffer = 100_000_000
	// maxFiles bounds the open files, each of which has its own buffers.
	maxFiles = 1000
)

// Options override what a Reader detects. Messages name them by the flags of `leased replay`.
type Options struct {
	// Format is the format of all files. If it is "" or "auto", each file's format is detected.
	Format string
	// Pattern describes the lines of all files, in the syntax of nginx's log_format.
	Pattern string
	// TimeField names the field with the time, or two fields as "DATE+TIME".
	TimeField string
	// TimeFormat is the unit of numeric times (s, ms, us, ns, excel) or the order of the parts of a
	// date (dmy, mdy, ymd).
	TimeFormat string
	// Zone applies to times that have no offset; nil means UTC.
	Zone *time.Location
	// Decimal is the decimal mark of numbers: "point" or "comma".
	Decimal string
	// SortBuffer is how many lines a record may be out of order; 0 means DefaultSortBuffer.
	SortBuffer int
	// Strict makes the first unreadable line an error.
	Strict bool
}

func (o Options) validate() error {
	var errs []error
	oneOf := func(flag, value string, allowed ...string) {
		if value != "" && !slices.Contains(allowed, value) {
			errs = append(errs, fmt.Errorf("%s is %q: want one of %s", flag, value,
				strings.Join(allowed, ", ")))
		}
	}
	oneOf("--format", o.Format, append(Formats(), "auto")...)
	if _, err := candidates(o); err != nil {
		errs = append(errs, err)
	} else if o.Pattern != "" && o.Format != "" && o.Format != "auto" {
		errs = append(errs, errors.New("--format and --pattern both set the format: use one"))
	}
	oneOf("--time-format", o.TimeFormat, "s", "ms", "us", "ns", "excel", "dmy", "mdy", "ymd")
	oneOf("--decimal", o.Decimal, "point", "comma")
	if o.SortBuffer < 0 || o.SortBuffer > maxSortBuffer {
		errs = append(errs, fmt.Errorf("--sort-buffer is %d: want 1 to %d lines", o.SortBuffer,
			maxSortBuffer))
	}
	return errors.Join(errs...)
}
