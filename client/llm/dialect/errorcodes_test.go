package dialect

import (
	"strings"
	"testing"
)

func TestOutOfCredit(t *testing.T) {
	const low = `"message":"Your credit balance is too low`
	for fields, want := range map[string]bool{
		low + `."`:                            true,
		`"code":"billing_hard_limit_reached"`: true,
		`"code":"blocked_api_access","type":"invalid_request_error"`: true,
		`"type":"budget_exceeded","code":"400"`:                      true,

		low + `: Extra inputs are not permitted"`:                            false,
		low + strings.Repeat(" ", 600) + `: Extra inputs are not permitted"`: false,
		`"message":"Unknown tool Your credit balance is too low"`:            false,
		`"param":"insufficient_quota","input":{"code":"insufficient_quota"}`: false,
	} {
		if got := OutOfCredit([]byte(`{"error":{` + fields + `}}`)); got != want {
			t.Errorf("%.80s: got %t, want %t", fields, got, want)
		}
	}
}
