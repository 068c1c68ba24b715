package trafficlog

import (
	"bytes"
	"slices"
	"strings"
	"time"
	"unicode"
)

// maxFields bounds the fields of a file.
const maxFields = 1000

// standardField is a name that means the same in every format.
type standardField struct {
	name    string
	aliases string              // in order of preference
	clean   func([]byte) []byte // may be nil
}

// standardFields has the names that nginx, Caddy, Traefik, Envoy, W3C logs, Cloudflare, Google
// Cloud, Azure, the Elastic Common Schema and public LLM traces use.
// The first row that matches a field applies.
var standardFields = []standardField{
	{"ip", `ip client_ip request.client_ip remote_addr remote_ip request.remote_ip ClientHost
		ClientAddr downstream_remote_address request.remote_addr remote_address ip_address
		client_address source.ip src_ip c-ip httpRequest.remoteIp httpRequest.clientIp
		properties.clientIP`, firstAddress},
	{"forwarded_for", `forwarded_for x_forwarded_for http_x_forwarded_for
		request.headers.X-Forwarded-For request_X-Forwarded-For cs(X-Forwarded-For)`, firstAddress},
	{"key", "key api_key api_key_id", nil},
	{"user", "user user_id username remote_user ClientUsername cs-username", nil},
	{"host", `host http_host request.host authority vhost server_name x-host-header cs-host
		ClientRequestHost`, withoutPort},
	{"host", "url httpRequest.requestUrl", urlHost},
	{"method", `method request_method http_method http.request.method cs-method ClientRequestMethod
		httpRequest.requestMethod`, nil},
	{"method", "request", requestMethod},
	{"path", `path request_uri uri request_path url.path url cs-uri-stem cs-uri ClientRequestPath
		ClientRequestURI httpRequest.requestUrl`, urlPath},
	{"path", "request", requestPath},
	{"status", `status status_code response_code DownstreamStatus http.response.status_code
		sc-status EdgeResponseStatus httpRequest.status`, nil},
	{"bytes", `bytes body_bytes_sent bytes_sent response_bytes size DownstreamContentSize sc-bytes
		EdgeResponseBytes httpRequest.responseSize`, nil},
	{"referer", `referer referrer http_referer request.headers.Referer request_Referer cs(Referer)
		ClientRequestReferer httpRequest.referer`, nil},
	{"user_agent", `user_agent http_user_agent request.headers.User-Agent request_User-Agent
		user_agent.original cs(User-Agent) ClientRequestUserAgent httpRequest.userAgent`, nil},
	{"model", "model model_name", nil},
	{"input_tokens", `input_tokens ContextTokens prompt_tokens request_tokens input_length
		prompt_length num_prefill_tokens tokens_in usage.input_tokens usage.prompt_tokens`, nil},
	{"output_tokens", `output_tokens GeneratedTokens completion_tokens response_tokens output_length
		generated_length num_decode_tokens tokens_out usage.output_tokens usage.completion_tokens`,
		nil},
	{"cache_read_tokens", "cache_read_tokens usage.cache_read_input_tokens", nil},
	{"cache_write_tokens", "cache_write_tokens usage.cache_creation_input_tokens", nil},
	{"tokens", "tokens total_tokens usage.total_tokens", nil},
	{"dollars", "dollars cost_usd usd", nil},
}

// IsAddressField reports whether name is "ip", "forwarded_for" or one of their aliases.
func IsAddressField(name string) bool {
	ip, _ := resolve([]string{name}, "ip")
	forwarded, _ := resolve([]string{name}, "forwarded_for")
	return ip != nil || forwarded != nil
}

// tokenParts are summed for the field "tokens" if a line has no total.
var tokenParts = strings.Fields("input_tokens output_tokens cache_read_tokens cache_write_tokens")

// resolve returns the fields of a file that a name stands for, in order of preference.
func resolve(fields []string, name string) (found []string, standard standardField) {
	if !slices.Contains(fields, name) && slices.Contains(fields, "labels."+name) {
		return []string{"labels." + name}, standard
	}
	for _, row := range standardFields {
		if !sameName(row.name, name) {
			continue
		}
		for alias := range strings.FieldsSeq(row.aliases) {
			found = append(found, findField(fields, alias)...)
		}
		if found != nil {
			return found, row
		}
		if standard.name == "" {
			standard = row
		}
	}
	return findField(fields, name), standard
}

// findField returns the field with the first of the names that exists, as a list of one, or nil.
func findField(fields []string, names ...string) []string {
	normalized := make([]string, len(fields))
	for i, field := range fields {
		normalized[i] = normalize(field)
	}
	for _, name := range names {
		if slices.Contains(fields, name) {
			return []string{name}
		}
		if i := slices.Index(normalized, normalize(name)); i >= 0 && normalized[i] != "" {
			return []string{fields[i]}
		}
	}
	return nil
}

func sameName(a, b string) bool { return normalize(a) == normalize(b) }

// normalize removes case, spaces and punctuation from a name.
func normalize(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// timeNames are the names of time fields. Arrival times and precise times come first. requesttime
// is last, because it is a duration in nginx.
var timeNames = func() (names []string) {
	var last []string
	for _, suffix := range []string{"", "utc", "s", "sec", "seconds", "ms", "millis", "milliseconds",
		"us", "ns"} {
		for name := range strings.FieldsSeq(`arrivaltimestamp arrivaltime arrivedat starttime startutc
			msec timestamp datetime timeiso8601 timelocal time ts eventtime created createdat epoch
			unixtime edgestarttimestamp edgeendtimestamp date`) {
			names = append(names, name+suffix)
		}
		last = append(last, "requesttime"+suffix)
	}
	return append(names, last...)
}()

// timeFields returns the candidates for the time: one field, or a date and a time of day.
func timeFields(fields []string, override string) (candidates [][]string) {
	var single, date, clock []string
	if override != "" {
		single = findField(fields, override)
		if first, second, ok := strings.Cut(override, "+"); ok {
			date, clock = findField(fields, first), findField(fields, second)
		}
	} else {
		single = findField(fields, timeNames...)
		date, clock = findField(fields, "date", "day"), findField(fields, "time", "timeutc")
		for _, field := range fields { // such as "Start Date" and "Start Time"
			if prefix, ok := strings.CutSuffix(normalize(field), "date"); ok && clock == nil {
				date, clock = []string{field}, findField(fields, prefix+"time")
			}
		}
	}
	if single != nil {
		candidates = append(candidates, single)
	}
	if date != nil && clock != nil {
		candidates = append(candidates, slices.Concat(date, clock))
	}
	return candidates
}

// impliedUnit returns the unit of relative times, if the name of their field ends with one or the
// file is a known public trace. Otherwise it returns 0.
func impliedUnit(timeField string, fields []string) time.Duration {
	name := normalize(timeField)
	for i := range name {
		if unit := timeUnits[name[i:]]; unit != 0 && slices.Contains(timeNames, name[:i]) {
			return unit
		}
	}
	switch {
	case findField(fields, "input_length") != nil: // Mooncake
		return time.Millisecond
	case findField(fields, "request_tokens", "num_prefill_tokens") != nil: // BurstGPT, Vidur
		return time.Second
	}
	return 0
}

// firstAddress returns the first of a list of addresses, without its port.
func firstAddress(list []byte) []byte {
	first, _, _ := bytes.Cut(list, []byte(","))
	return withoutPort(bytes.TrimSpace(first))
}

func withoutPort(address []byte) []byte {
	if rest, ok := bytes.CutPrefix(address, []byte("[")); ok {
		host, _, _ := bytes.Cut(rest, []byte("]"))
		return host
	}
	if host, port, _ := bytes.Cut(address, []byte(":")); countDigits(port) == len(port) {
		return host
	}
	return address
}

// splitURL returns the authority, if there is one, and the path of a URL or a request target.
func splitURL(target []byte) (authority, path []byte) {
	path, _, _ = bytes.Cut(target, []byte("?"))
	scheme, rest, absolute := bytes.Cut(path, []byte("://"))
	if !absolute || bytes.IndexByte(scheme, '/') >= 0 {
		return nil, path
	}
	if i := bytes.IndexByte(rest, '/'); i >= 0 {
		return rest[:i], rest[i:]
	}
	return rest, path[len(scheme)+1:][:1] // the slash of an empty path
}

func urlHost(target []byte) []byte {
	authority, _ := splitURL(target)
	return withoutPort(authority)
}

func urlPath(target []byte) []byte {
	_, path := splitURL(target)
	return path
}

// requestMethod returns the method of a request line, or nothing if the client did not send HTTP.
func requestMethod(request []byte) []byte {
	method, _, ok := bytes.Cut(request, []byte(" "))
	if !ok || slices.ContainsFunc(method, func(c byte) bool { return !isLetter(c) && c != '-' }) {
		return nil
	}
	return method
}

func requestPath(request []byte) []byte {
	method := requestMethod(request)
	if len(method) == 0 {
		return nil
	}
	target, _, _ := bytes.Cut(request[len(method)+1:], []byte(" HTTP/"))
	return urlPath(target)
}
