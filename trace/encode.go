package trace

import (
	"encoding/json"
	"strconv"
)

// appendEvent appends e as one line of JSON with its newline: the very bytes encoding/json
// would write, several times faster. The fields are spelled out, in the order of Event, because an
// omitted one then costs a single comparison.
func appendEvent(b []byte, e *Event) []byte {
	b = append(b, `{"kind":`...)
	b = appendString(b, string(e.Kind))
	b = append(b, `,"at":`...)
	b = strconv.AppendInt(b, e.At, 10)
	b = appendInt(b, `,"version":`, int64(e.Version))
	b = appendText(b, `,"run":`, e.Run)
	b = appendText(b, `,"recorder":`, e.Recorder)
	b = appendText(b, `,"role":`, e.Role)
	b = appendText(b, `,"clock":`, e.Clock)
	b = appendInt(b, `,"drift_ppm":`, e.DriftPPM)
	b = appendInt(b, `,"wall":`, e.Wall)
	b = appendText(b, `,"stream":`, e.Stream)
	b = appendUint(b, `,"segment":`, e.Segment)
	b = appendUint(b, `,"index":`, e.Index)
	b = appendUint(b, `,"term":`, e.Term)
	b = appendUint(b, `,"epoch":`, e.Epoch)
	b = appendInt(b, `,"stamp":`, e.Stamp)
	b = appendInt(b, `,"t":`, e.T)
	b = appendText(b, `,"hash":`, e.Hash)
	b = appendFlag(b, `,"ok":`, e.OK)
	b = appendText(b, `,"voters":`, e.Voters)
	b = appendText(b, `,"budget":`, e.Budget)
	b = appendText(b, `,"metric":`, e.Metric)
	b = appendInt(b, `,"per":`, e.Per)
	b = appendText(b, `,"shape":`, e.Shape)
	b = appendInt(b, `,"slots":`, e.Slots)
	b = appendInt(b, `,"burst":`, e.Burst)
	b = appendInt(b, `,"span":`, e.Span)
	b = appendFlag(b, `,"shares":`, e.Shares)
	b = appendFlag(b, `,"blocked":`, e.Blocked)
	b = appendUint(b, `,"limit":`, e.Limit)
	b = appendText(b, `,"key":`, e.Key)
	b = appendInt(b, `,"window":`, e.Window)
	b = appendInt(b, `,"tick":`, e.Tick)
	b = appendInt(b, `,"amount":`, e.Amount)
	b = appendInt(b, `,"until":`, e.Until)
	b = appendText(b, `,"template":`, e.Template)
	b = appendText(b, `,"parent":`, e.Parent)
	b = appendText(b, `,"labels":`, e.Labels)
	b = appendText(b, `,"weights":`, e.Weights)
	b = appendInt(b, `,"lapse":`, e.Lapse)
	return append(appendSessionFields(b, e), '}', '\n')
}

// appendSessionFields appends the fields from Session on.
func appendSessionFields(b []byte, e *Event) []byte {
	b = appendUint(b, `,"session":`, e.Session)
	b = appendUint(b, `,"seq":`, e.Seq)
	b = appendUint(b, `,"attempt":`, e.Attempt)
	b = appendUint(b, `,"lease":`, e.Lease)
	b = appendInt(b, `,"ttl":`, e.TTL)
	b = appendInt(b, `,"life":`, e.Life)
	b = appendUint(b, `,"from":`, e.From)
	b = appendInt(b, `,"kept":`, e.Kept)
	b = appendFlag(b, `,"timed":`, e.Timed)
	b = appendInt(b, `,"early":`, e.Early)
	b = appendFlag(b, `,"is_parent":`, e.IsParent)
	b = appendUint(b, `,"parent_session":`, e.ParentSession)
	b = appendUint(b, `,"serial":`, e.Serial)
	b = appendUint(b, `,"floor":`, e.Floor)
	b = appendUint(b, `,"reservation":`, e.Reservation)
	b = appendInt(b, `,"n":`, e.N)
	b = appendInt(b, `,"count":`, e.Count)
	b = appendInt(b, `,"first":`, e.First)
	b = appendInt(b, `,"last":`, e.Last)
	b = appendText(b, `,"align":`, e.Align)
	b = appendText(b, `,"zone":`, e.Zone)
	b = appendText(b, `,"data":`, e.Data)
	b = appendInt(b, `,"off":`, e.Off)
	b = appendInt(b, `,"by":`, e.By)
	b = appendText(b, `,"plan":`, e.Plan)
	b = appendInt(b, `,"item":`, e.Item)
	b = appendInt(b, `,"part":`, e.Part)
	b = appendUint(b, `,"part_session":`, e.PartSession)
	b = appendText(b, `,"costs":`, e.Costs)
	b = appendInt(b, `,"own":`, e.Own)
	b = appendInt(b, `,"elapsed":`, e.Elapsed)
	b = appendFlag(b, `,"direct":`, e.Direct)
	b = appendInt(b, `,"continued":`, e.Continued)
	b = appendInt(b, `,"expires":`, e.Expires)
	b = appendFlag(b, `,"key_rates":`, e.KeyRates)
	b = appendFlag(b, `,"keyed":`, e.Keyed)
	b = appendInt(b, `,"phase":`, e.Phase)
	b = appendText(b, `,"policy":`, e.Policy)
	b = appendInt(b, `,"after":`, e.After)
	b = appendTerms(b, e)
	b = appendFlag(b, `,"durable":`, e.Durable)
	b = appendFlag(b, `,"inherits":`, e.Inherits)
	return b
}

func appendTerms(b []byte, e *Event) []byte {
	b = appendInt(b, `,"cap":`, e.Cap)
	b = appendInt(b, `,"rate":`, e.Rate)
	b = appendInt(b, `,"gift":`, e.Gift)
	return appendInt(b, `,"used":`, e.Used)
}

func appendInt(b []byte, name string, v int64) []byte {
	if v == 0 {
		return b
	}
	return strconv.AppendInt(append(b, name...), v, 10)
}

func appendUint(b []byte, name string, v uint64) []byte {
	if v == 0 {
		return b
	}
	return strconv.AppendUint(append(b, name...), v, 10)
}

func appendText(b []byte, name, v string) []byte {
	if v == "" {
		return b
	}
	return appendString(append(b, name...), v)
}

func appendFlag(b []byte, name string, v bool) []byte {
	if !v {
		return b
	}
	return append(append(b, name...), "true"...)
}

func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if !plainBytes[s[i]] {
			quoted, err := json.Marshal(s)
			if err != nil {
				panic("trace: a string cannot be encoded: " + err.Error())
			}
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// plainBytes is plain as a table.
var plainBytes = func() (table [256]bool) {
	for c := range table {
		table[c] = plain(byte(c))
	}
	return table
}()

// plain reports whether c stands for itself in what encoding/json writes: it escapes control
// characters, quotes, backslashes, what is special in HTML, and looks closer at UTF-8.
func plain(c byte) bool {
	switch c {
	case '"', '\\', '<', '>', '&':
		return false
	}
	return c >= ' ' && c < 0x7f
}
