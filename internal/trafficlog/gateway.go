package trafficlog

import (
	"strconv"
	"strings"
	"time"

	"github.com/buger/jsonparser"
)

// gatewayFields may be missing from a sample, because the gateway omits empty and zero values.
var gatewayFields = strings.Fields(`time model deployment rejected response_bytes duration_ms
	input_tokens cache_read_tokens cache_write_tokens output_tokens audio_seconds dollars
	microdollars`)

// maxDurationMillis is longer than any request, and keeps the arrival time in range.
const maxDurationMillis = 1e10

var (
	errDuration   = &lineError{cause: "duration_ms is not a duration"}
	errDropped    = &lineError{cause: "the gateway dropped log lines here"}
	errNotGateway = &lineError{cause: "not a line of the gateway's access log", hint: formatHint}
)

func isGatewayEntry(record []byte) bool {
	get := func(key string) string {
		value, _ := jsonparser.GetString(record, key) // empty if it is absent
		return value
	}
	msg := get("msg")
	return (msg == "usage" || msg == "request" && get("protocol") != "") && get("id") != "" &&
		get("level") == "INFO"
}

// gatewayCells has the positions of the cells that say what a line of the gateway's log is.
type gatewayCells struct{ msg, duration int }

// adjust classifies a line, and moves its time from the end of the request to its arrival.
func (g *gatewayCells) adjust(e *entry, cells [][]byte) *lineError {
	switch string(cells[g.msg]) {
	case "request":
	case "usage":
		e.usageOnly = true
	case "log lines were dropped because the log output was blocked":
		return errDropped
	case "":
		return errNotGateway
	default: // the process's own log, on the same output
		return errSkip
	}
	if text := cells[g.duration]; len(text) > 0 {
		millis, err := strconv.ParseFloat(string(text), 64)
		if err != nil || !isDigit(text[0]) || millis > maxDurationMillis {
			return errDuration
		}
		e.time -= int64(millis*1000+0.5) * int64(time.Microsecond)
	}
	return nil
}
