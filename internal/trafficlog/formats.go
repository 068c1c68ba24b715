package trafficlog

import "slices"

// Parts of the patterns below. docs/reference/log-formats.md describes the syntax.
const (
	commonRequest = ` [$time] "$request" ${status:status} $bytes`
	commonLog     = ` ${user:user}` + commonRequest

	elbLog = `${time:timestamp} $elb ${ip:endpoint} $target ${request_processing_time:number} ` +
		`${target_processing_time:number} ${response_processing_time:number} $status ` +
		`$target_status_code $received_bytes $bytes "$method $url $protocol"`

	haproxyStart = `${ip:endpoint} [$time] $frontend ${backend:word}/$server ` +
		`${_:number}/${_:number}/`
	haproxyHTTP = haproxyStart + `${_:number}/${_:number}/${duration:number} $status ` +
		`${bytes:number} $_ $_ $termination_state $_ $_ `

	envoyStart   = `[$time] "$method $path $protocol" ${status:number} $response_flags `
	envoySizes   = `${bytes_received:number} ${bytes:number} ${duration:number} $_ `
	envoyHeaders = ` "$user_agent" "$request_id" "$host" "$upstream_host"`
	istioEnd     = envoySizes + `"$forwarded_for"` + envoyHeaders + ` $upstream_cluster $_ $_ $ip`

	herokuRequest = `method=$method path=$path host=$host ${_:text}fwd=${forwarded_for,ip}`
)

// lineFormats are the formats that have one request in each line of text. The first pattern that
// matches a line applies. Each format's first pattern is tried before any prefix is removed, so it
// must not match a prefix.
var lineFormats = []*lineFormat{
	newLineFormat("alb", "an Application Load Balancer", `user_agent ssl_cipher ssl_protocol
		target_group_arn trace_id domain_name chosen_cert_arn matched_rule_priority
		request_creation_time actions_executed`,
		`${type:scheme} `+elbLog),
	newLineFormat("elb", "a Classic Load Balancer", "user_agent ssl_cipher ssl_protocol", elbLog),
	newLineFormat("nlb", "a Network Load Balancer", "",
		`tls ${_:number} ${time:timestamp} $elb $listener ${ip:endpoint} $destination`),
	newLineFormat("haproxy", "an HAProxy", "",
		haproxyHTTP+`"$request"`,
		haproxyHTTP+`{$request_headers} ${_:text}"$request"`,
		haproxyHTTP+`${_:text}"${request:text}`,                              // truncated at 1,024 bytes
		haproxyStart+`${duration:number} ${bytes:number} $termination_state`, // option tcplog
		`Connect from ${ip:endpoint} to $destination`),
	newLineFormat("istio", "an Istio", "requested_server_name route_name",
		envoyStart+`$response_code_details $_ "$_" `+istioEnd,
		envoyStart+`"$_" `+istioEnd,       // before 1.9
		envoyStart+`"$_" "$_" `+istioEnd), // with Mixer
	newLineFormat("envoy", "an Envoy", "",
		envoyStart+envoySizes+`"${forwarded_for,ip}"`+envoyHeaders),
	newLineFormat("heroku", "a Heroku router", "",
		`at=$at ${_:text}`+herokuRequest+` ${_:text}status=${status:word} bytes=${bytes:word}`,
		`at=$at ${_:text}`+herokuRequest,
		`at=$at ${_:text}fwd=${forwarded_for,ip}`),
	newLineFormat(FormatCombined, "an nginx or Apache", `referer user_agent extra1 extra2 extra3
		extra4 extra5 extra6 extra7 extra8 extra9 extra10 extra11 extra12`,
		`$ip $_`+commonLog,
		`${host:endpoint} $ip $_`+commonLog,
		`${forwarded_for,host:address} $ip $_`+commonLog,
		`$host ${forwarded_for:address} $ip $_`+commonLog,
		`$host $ip $_`+commonLog, // vhost_combined
		`$ip - ${forwarded_for:address} -`+commonLog,
		`$ip - - -`+commonLog,
		`$ip $host -`+commonLog,
		`$host - $ip -`+commonLog,
		`$ip - $_ -`+commonLog,
		`$ip - ${forwarded_for:address} -`+commonRequest,
		`$ip - ${_:text}`+commonRequest,
		`${ip:hostname} -`+commonLog, // HostnameLookups, a Unix socket or an anonymized log
		`$host ${ip:hostname} -`+commonLog),
}

// prefixes are what log collectors and tools put before a line. A line may have several of them.
// The first pattern that matches applies.
var prefixes = mustCompile(&[]string{"time"},
	// A terminal color, kubectl logs --prefix, and docker compose logs.
	"\x1b[${_:word}m", `[pod/${_:word}] `, `$_ | `, "$_ |\x1b[0m ",
	// A CRI log file.
	`${time:timestamp} ${_:stream} ${_:word} `,
	// --timestamps, rsyslog and Heroku.
	`${time:timestamp} `,
	// A syslog priority, which may follow an octet count (RFC 6587).
	`<${_:number}>`, `${_:number} <${_:number}>`,
	// RFC 5424. A Heroku log drain omits the structured data.
	`1 ${time:timestamp} $_ $_ $_ $_ - `,
	`1 ${time:timestamp} $_ $_ $_ $_ [$_] `,
	`1 ${time:timestamp} $_ $_ $_ $_ `,
	// The time of RFC 3164 and journalctl, which has no year.
	`${_:month} ${_:number} $_ `,
	// grep.
	`${_:file}:`,
	// A syslog tag, which may follow a host.
	`${_:word}: `, `${_:hostname} ${_:word}: `, `${_:address} ${_:word}: `,
	// journalctl -o short-unix and short-full.
	`${time:number} ${_:hostname} ${_:word}: `,
	`${_:hostname} ${_:time} $_ $_ ${_:word}: `,
	// Caddy's console format.
	`$time $_ http.log.access${_:word} handled request `,
	// Other words before a JSON object, as from stern and aws logs tail.
	`${_:words} `,
)

// envelopes are JSON objects that have a line in one of their members.
var envelopes = []envelope{
	// Docker's json-file driver, and Fluent Bit.
	{line: "log", time: "time", required: "stream"},
	// journalctl -o json.
	{line: "MESSAGE", time: "__REALTIME_TIMESTAMP", required: "__REALTIME_TIMESTAMP"},
	// Google Cloud Logging.
	{line: "textPayload", time: "timestamp", required: "timestamp"},
}

// Formats returns the values of Options.Format.
func Formats() []string {
	names := []string{FormatW3C, FormatJSON, FormatCSV, FormatGateway}
	for _, f := range lineFormats {
		names = append(names, f.name)
	}
	slices.Sort(names)
	return names
}
