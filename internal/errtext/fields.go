package errtext

import (
	"regexp"
	"strings"
	"sync"
)

// notAllowed separates the value from the allowed values in the text of a budget.FieldError.
const notAllowed = " is not allowed: "

var (
	quoted = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	// nextProblem matches the start of a further problem. The state machine joins them with "; ".
	nextProblem = regexp.MustCompile(`; [\w.\[\]"]+: [^;]*?(?: is not allowed: |missing; want )`)
	// explanation matches a FieldError.Allowed that gives a reason or an instruction. Any other
	// describes the allowed values.
	explanation = regexp.MustCompile(`^(?:want|use|give|did you mean|ambiguous,|months differ|` +
		`a regional budget|regional limiters|a spreadsheet has|(?:line|budget) \S+ has) `)
)

// fieldRules reword the problems for which "use" and the allowed values would not name the mistake.
// The first match counts. A pattern matches "FIELD: VALUE~ALLOWED", where FIELD is the last name of
// the path and ~ is notAllowed. Its text replaces all that follows "FIELD: ".
//
// No text may contain "concurrency limit" or "no slots", which the SDKs of 0.4.0 search for.
var fieldRules = [...]struct{ pattern, text string }{
	{`zone: ("[\w+/-]+")~the name of a time zone, .* only with align`,
		`$1 needs align: use a fixed window with align, such as day, instead of per`},
	{`zone: (.*)~the name of a time zone, .* only with align`,
		`$1 is not a time zone: use a name such as Europe/Berlin or UTC`},
	{`align: ("(?:minute|hour|day|week|month)")~.* only with kind window`,
		`$1 needs a fixed window: remove kind, or replace align with per`},
	{`kind: (.*)~"window", "sliding", "bucket" or "slots"`,
		`$1 is unknown: use window, sliding, bucket, or slots for concurrency`},
	{`per: (\S+)~nothing, or \S+, with align (\w+)`, `$1 conflicts with align $2: remove per`},
	{`slots: ([1-9]|[1-5]\d|60)~.* only with kind sliding`,
		`$1 needs kind sliding, whose window it divides: remove slots; to limit work in progress, ` +
			`use kind concurrency and amount`},
	{`burst: ([1-9]\d{0,14})~(?:\S+ and )?only with kind bucket`,
		`$1 needs a token bucket: remove burst, or use a limit of kind bucket`},
	{`per: (\S+)~(\S+) with kind slots, whose leases last for it`,
		`$1 is out of range: use $2, the time for which a crashed process keeps its slots`},
	{`amount: (\S+)~(\S+) with kind slots`, `$1 is too many at a time: use $2`},
	{`sharing: (\S+) of kind slots~limits of other kinds: .* tenants`,
		`cannot divide $1, which limits concurrency: move it to a budget without sharing`},
	{`(plans|keys): .*~only (?:in a budget with keys|with keyed: true or key)`,
		`the budget is not keyed: add "keyed: true", or remove $1`},
	{`(\w+): (.*)~only ((?:with|in) [^;]*)`, `$2 is allowed only $3: remove $1`},
	{`\S+: (.*)~a metric, kind and period once, and (\S+) has them`,
		`$1 repeats $2: remove one, or change its metric, kind or period`},
	{`\S+: (?:a duplicate|a second \w+|repeated)~((?:each|one) )`, `is repeated: use $1`},
	{`\S+: (".*")~(each \w+ (?:at most )?once)`, `$1 is repeated: use $2`},
	{`\S+: (".*")~a metric once, and none that has a limit or weighs in one`,
		`$1 is repeated, or has a limit or a weight: remove it from unlimited`},
	{`key: (.*)~none, since the budget has no keys`,
		`$1 is not allowed, because the budget has no keys: omit the key, or set "keyed: true"`},
	{`plan: (.*)~none, since the budget has no plans`, `$1 does not exist: define it under plans`},
	{`key: (.*)~between two labels text that begins with one of (.*), as before (\w+)`,
		`$1 has no separator before {$3}: add one of $2`},
	{`key: (.*)~labels of (\S+) of (.*), and not (".*")`,
		`$1 has the invalid label $4: use $2 characters of $3`},
	{`\S+: (.*)~none, (?:because|since) ([^;]*)`, `$1 is not allowed, because $2: omit it`},
	{`burst: (.*)~none with an amount of 0`, `$1 is not allowed with an amount of 0: omit it`},
	{`clear: with (.*)~none of these`, `cannot have $1: omit them`},
	{`amount: 0, which blocks, with a burst~none of a blocked limit`,
		`0 blocks the limit, so it cannot have a burst: omit the burst`},
	{`amount: (\S+)~what fills the bucket in about as long as before; put the budget to replace it`,
		`$1 changes the bucket's refill time too much for an override: edit the budget instead`},
	{`\S+: nothing~a value, since the key is (".*?")`,
		`is missing: give it a value, because the budget's key is $1`},
	{`\S+: .*~the labels of the key (".*?") only: `, `is not a label of the key $1: use only `},
	{`\S+: .*~no label, since the budget has no keys`,
		`is not allowed, because the budget has no keys: omit the label, or give the budget a key; ` +
			`with sharing, a request may also have the label that sharing.by names`},
	{`parent: (.*)~the name of a budget that exists, or is in the files`,
		`$1 is neither in the cluster nor in the files: define it, or correct the name`},
	{`parent: (.*)~the name of a budget that exists`,
		`$1 does not exist: create that budget first, or correct the name`},
	{`parent: (.*)~a line of parents that ends`, `$1 is a cycle: remove one of these parents`},
	{`parent: (.*)~a budget whose key needs only labels of ""; (".*?") has \w+, and ` +
		`budget (".*?") has none of that name`,
		`$1 has the key $2, but budget $3 has no key: give it a key with the same labels`},
	{`parent: (.*)~a budget whose key needs only labels of (".*?"); (".*?") has (\w+), and ` +
		`budget (".*?") has none of that name`,
		`$1 has the key $3, but the key $2 of budget $5 lacks the label $4: add {$4} to it`},
	{`\S+: (.*)~(1\.\.\d+) of a-z`, `$1 is not allowed; use $2 characters of a-z`},
}

// fieldPatterns are compiled on first use, because every program with the client imports them.
var fieldPatterns = sync.OnceValue(func() (all [len(fieldRules)]*regexp.Regexp) {
	for i, rule := range fieldRules {
		all[i] = regexp.MustCompile("^" + strings.Replace(rule.pattern, "~", notAllowed, 1))
	}
	return all
})

// rewordFields puts each budget.FieldError in a message on its own line, and makes it say what is
// wrong and what to write. It ignores quoted text, which is the user's.
func rewordFields(message string) string {
	var b strings.Builder
	for line := range strings.Lines(message) {
		for {
			at := nextProblem.FindStringIndex(maskQuoted(line))
			if at == nil {
				break
			}
			b.WriteString(rewordField(line[:at[0]]) + "\n")
			line = line[at[0]+len("; "):]
		}
		text := strings.TrimSuffix(line, "\n")
		b.WriteString(rewordField(text) + line[len(text):])
	}
	return b.String()
}

// rewordField rewords one problem, which may have a prefix and may end with a nested problem.
func rewordField(text string) string {
	masked := maskQuoted(text)
	at := strings.Index(masked, notAllowed)
	if at < 0 {
		return text
	}
	allowed := text[at+len(notAllowed):]
	if explanation.MatchString(allowed) {
		return text
	}
	if colon := strings.LastIndex(masked[:at], ": "); colon >= 0 {
		problem := text[strings.LastIndexAny(masked[:colon], ". ")+1:]
		for i, pattern := range fieldPatterns() {
			if m := pattern.FindStringSubmatchIndex(problem); m != nil {
				reworded := pattern.ExpandString(nil, fieldRules[i].text, problem, m)
				return text[:colon] + ": " + string(reworded) + problem[m[1]:]
			}
		}
	}
	return text[:at] + " is not allowed; use " + rewordField(allowed)
}

// maskQuoted replaces each quoted string by as many underscores.
func maskQuoted(text string) string {
	return quoted.ReplaceAllStringFunc(text, func(s string) string {
		return strings.Repeat("_", len(s))
	})
}
