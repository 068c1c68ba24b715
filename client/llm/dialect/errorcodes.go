package dialect

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// errorCodes maps the lower-case codes of errors that are not the request's fault to the equivalent
// HTTP status. 402 stands for any account that is out of credit.
var errorCodes = map[string]int{
	// OpenAI and Azure.
	"insufficient_quota": 402, "credit_balance_exhausted": 402, "billing_hard_limit_reached": 402,
	"billing_not_active": 402, "organization_spend_limit_exceeded": 402,
	"project_spend_limit_exceeded": 402, "organization_usage_limit_exceeded": 402,
	"rate_limit_exceeded": 429, "too_many_requests": 429, "no_capacity": 429, "server_error": 500,
	"server_is_overloaded": 503, "slow_down": 503, "service_unavailable_error": 503,
	// Anthropic.
	"billing_error": 402, "rate_limit_error": 429, "api_error": 500, "timeout_error": 504,
	"overloaded_error": 529,
	// Gemini and Vertex AI.
	"billing_disabled": 402, "resource_exhausted": 429, "internal": 500, "unavailable": 503,
	"deadline_exceeded": 504,
	// Groq, LiteLLM, Alibaba Cloud and other compatible servers.
	"blocked_api_access": 402, "organization_delinquent": 402, "budget_exceeded": 402,
	"arrearage": 402, "internal_error": 500, "internal_server_error": 500,
	"service_unavailable": 503, "overloaded": 503,
}

// bedrockExceptions is errorCodes for the exception frames of Bedrock's streams.
var bedrockExceptions = map[string]int{
	"modeltimeoutexception": 408, "throttlingexception": 429, "internalserverexception": 500,
	"modelstreamerrorexception": 502, "serviceunavailableexception": 503,
}

// billingMessages begin the billing errors that have no code of their own.
var billingMessages = []string{
	"Your credit balance is too low",
	"Gemini API free tier is not available in your country",
	"Your billing account has exceeded its monthly spending cap",
}

// Anthropic reports a spend limit that the customer has set with status 400 and one of
// spendLimitMessages, and the cap of the usage tier with status 429 and spendCapCode. See
// https://platform.claude.com/docs/en/api/rate-limits.
var spendLimitMessages = []string{
	"You have reached your specified API usage limits",
	"You have reached your specified workspace API usage limits",
}

const spendCapCode = "enforced_spend_limit_reached"

// OutOfCredit reports whether the body of an error response says that the provider account has no
// credit or has reached its spend limit. Request text that the error quotes has no effect.
func OutOfCredit(body []byte) bool {
	read := refusalReader{refusal: new(Refusal)}
	_, _ = (&jsonscan.Scanner{Handler: jsonscan.ValueFunc(read.value)}).Write(body)
	return read.class.status() == http.StatusPaymentRequired
}

// errorClass classifies an error by its fields.
type errorClass struct {
	byName, byNumber int  // HTTP statuses; 0: unknown
	spendLimit       bool // see Refusal.SpendLimit
}

// status returns the HTTP status that is equivalent to the error, or 0 if that is unknown.
func (c *errorClass) status() int {
	if c.byName == http.StatusPaymentRequired || c.spendLimit {
		return http.StatusPaymentRequired
	}
	return cmp.Or(c.byNumber, c.byName)
}

// value reads one field of an error body or event.
func (c *errorClass) value(path []byte, v jsonscan.Value) {
	switch string(path) {
	case "error/code", "error/type", "error/status", "error/status_code", "error/details/*/reason",
		"code", "error_type", "response/error/code":
		code := strings.ToLower(string(v.Text))
		if n, err := strconv.Atoi(code); err == nil && n >= 400 && n < 600 {
			c.byNumber = n
		} else if c.byName != http.StatusPaymentRequired {
			c.byName = cmp.Or(errorCodes[code], c.byName)
		}
	case "error/details/error_code":
		c.spendLimit = c.spendLimit || string(v.Text) == spendCapCode
	case "error/message":
		c.spendLimit = c.spendLimit || isMessage(v, spendLimitMessages)
		if isMessage(v, billingMessages) {
			c.byName = http.StatusPaymentRequired
		}
	}
}

// isMessage reports whether a message has one of the prefixes. It excludes the form "field:
// problem", where the caller chooses the field, and truncated messages, which may have that form.
func isMessage(v jsonscan.Value, prefixes []string) bool {
	text := string(v.Text)
	return int64(len(text)) == v.Size && !strings.Contains(text, ": ") &&
		slices.ContainsFunc(prefixes, func(s string) bool { return strings.HasPrefix(text, s) })
}

// exception reads the headers of a Bedrock exception frame.
func (c *errorClass) exception(headers []byte) {
	text := strings.ToLower(string(headers))
	for name, status := range bedrockExceptions {
		if strings.Contains(text, name) {
			c.byName = status
		}
	}
}
