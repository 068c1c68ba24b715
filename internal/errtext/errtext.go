// Package errtext rewords the error messages of the state machine and of gRPC for users.
//
// State digests cover the text of a rejection, so a node that changed it would appear to diverge
// from nodes of earlier releases. The state machine and budget validation therefore keep their
// released text, and the code that shows it calls Reword.
package errtext

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

const reusedID = "id: is that of another reservation, with another budget, key, cost or " +
	"lifetime; draw a new one for each"

var (
	// grpcWrapping matches the text that gRPC puts around the cause of an error.
	grpcWrapping = regexp.MustCompile(`rpc error: code = \w+ desc = |` +
		`connection error: desc = "(?:transport: )?(?:Error while dialing: )?((?:[^"\\]|\\.)*)"`)
	// burstRange matches budget.Limit.FillError.
	burstRange = regexp.MustCompile(
		`burst: (\d+) is not allowed: what (\d+) per (\S+) refill in 160ms\.\.400d`)
	// valueRange matches a whole message without quotes, which has no text of a user.
	valueRange = regexp.MustCompile(`^[^\s"]+: is [^\s"]+, must be in [^\s"]+$`)
	duration   = regexp.MustCompile(`\b(\d+h)?\d+m0s\b`)
	// limitList matches the limits that are listed when a name does not select exactly one.
	limitList = regexp.MustCompile(
		`(must name one of |exactly one of the limits )((?:[^\s"]+/[a-z]+, )+[^\s"]+/[a-z]+)`)
)

// Reword returns the wording of a message that users see. Most messages are unchanged, and so
// is one that was reworded before.
func Reword(message string) string {
	if message == reusedID {
		return "the id belongs to a different reservation; use a new id"
	}
	// The substring checks keep the regular expressions off the path of a denial's text.
	if strings.Contains(message, ", must be in ") && valueRange.MatchString(message) {
		return duration.ReplaceAllStringFunc(message, shortenDuration)
	}
	if strings.Contains(message, " desc = ") {
		message = grpcWrapping.ReplaceAllString(message, "$1")
	}
	if strings.Contains(message, " one of ") {
		message = limitList.ReplaceAllStringFunc(message, explainAmbiguous)
	}
	switch {
	case strings.HasSuffix(message, ", and the budget has no keys"):
		return message + `: omit the key, or set "keyed: true"`
	case strings.HasSuffix(message, "key: is empty, and the budget has keys"):
		return message + ": pass a key"
	case strings.Contains(message, notAllowed):
		return rewordFields(burstRange.ReplaceAllStringFunc(message, explainBurst))
	}
	return message
}

// explainAmbiguous explains the names that a list of limits repeats.
func explainAmbiguous(text string) string {
	m := limitList.FindStringSubmatch(text)
	var unique, repeated []string
	for name := range strings.SplitSeq(m[2], ", ") {
		if !slices.Contains(unique, name) {
			unique = append(unique, name)
		} else if !slices.Contains(repeated, name) {
			repeated = append(repeated, name)
		}
	}
	if len(repeated) == 0 {
		return text
	}
	return fmt.Sprintf("%s%s (the %s limits differ only in align or zone: add the zone "+
		"of one, such as UTC, or the zone none for one that is not aligned)",
		m[1], strings.Join(unique, ", "), strings.Join(repeated, " and "))
}

func shortenDuration(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	return budget.FormatPer(d)
}

// explainBurst names the nearest burst that the rate allows.
func explainBurst(text string) string {
	m := burstRange.FindStringSubmatch(text)
	// A value that does not parse is out of range, and fails the validation below.
	burst, _ := strconv.ParseInt(m[1], 10, 64)
	amount, _ := strconv.ParseInt(m[2], 10, 64)
	per, _ := budget.ParsePer(m[3])
	l := budget.Limit{Kind: budget.KindBucket, Amount: budget.Credits(amount), Per: per, Burst: 1}
	if l.Validate() != nil {
		return text
	}
	rate := fmt.Sprintf("at %d per %s, but is %d", amount, m[3], burst)
	if least := l.Capacity(); budget.Credits(burst) < least {
		return fmt.Sprintf("burst must be at least %d %s", least, rate)
	}
	return fmt.Sprintf("burst must be at most %d %s", maxBurst(l), rate)
}

// maxBurst finds the largest valid burst of a valid token bucket by bisection.
func maxBurst(l budget.Limit) budget.Credits {
	valid, invalid := l.Burst, budget.MaxAmount+1
	for invalid-valid > 1 {
		if l.Burst = valid + (invalid-valid)/2; l.Validate() == nil {
			valid = l.Burst
		} else {
			invalid = l.Burst
		}
	}
	return valid
}
