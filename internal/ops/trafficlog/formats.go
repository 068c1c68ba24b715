package trafficlog

import "slices"

// Parts of the patterns below. docs/reference/log-formats.md describes the syntax.
const (
	commonLog = ` ${user:user} [$time] "$request" ${status:status} $bytes`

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

	herokuEnd = `method=$method path=$path host=$host ${_:text}fwd=${forwarded_for,ip} ` +
		`dyno=${dyno:word} connect=${connect:word} service=${service:word} status=${status:word} ` +
		`bytes=${bytes:word}`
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
	newLineFormat("haproxy", "an HAProxy", "",
		haproxyHTTP+`"$request"`,
		haproxyHTTP+`{$request_headers} ${_:text}"$request"`,
		haproxyHTTP+`${_:text}"${request:text}`,                               // truncated at 1,024 bytes
		haproxyStart+`${duration:number} ${bytes:number} $termination_state`), // option tcplog
	newLineFormat("istio", "an Istio", "requested_server_name route_name",
		envoyStart+`$response_code_details $_ "$_" `+istioEnd,
		envoyStart+`"$_" `+istioEnd,       // before 1.9
		envoyStart+`"$_" "$_" `+istioEnd), // with Mixer
	newLineFormat("envoy", "an Envoy", "",
		envoyStart+envoySizes+`"${forwarded_for,ip}"`+envoyHeaders),
	newLineFormat("heroku", "a Heroku router", "", `at=$at ${_:text}`+herokuEnd,
		`sock=$_ at=$at ${_:text}`+herokuEnd),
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
		`${ip:hostname} -`+commonLog, // HostnameLookups, a Unix socket or an anonymized log
		`$host ${ip:hostname} -`+commonLog),
}

// prefixes are what log collectors and tools put before a line. A line may have several of them.
// The first pattern that matches applies.
var prefixes = mustCompile(&[]string{"time"},
	"\x1b[${_:word}m",  // a terminal color
	`[pod/${_:word}] `, // kubectl logs --prefix
	`$_ | `,            // docker compose logs and docker service logs
	"$_ |\x1b[0m ",
	`${time:timestamp} ${_:stream} ${_:word} `, // a CRI log file
	`${time:timestamp} `,                       // --timestamps, rsyslog and Heroku
	`<${_:number}>`,                            // a syslog priority
	`${_:number} <${_:number}>`,                // the same after an octet count (RFC 6587)
	`1 ${time:timestamp} $_ $_ $_ $_ - `,       // RFC 5424
	`1 ${time:timestamp} $_ $_ $_ $_ [$_] `,
	`1 ${time:timestamp} $_ $_ $_ $_ `,                   // a Heroku log drain
	`${_:month} ${_:number} $_ `,                         // RFC 3164 and journalctl, which have no year
	`${_:file}:`,                                         // grep
	`${_:word}: `,                                        // a syslog tag
	`${_:hostname} ${_:word}: `,                          // the same after a host
	`${time:number} ${_:hostname} ${_:word}: `,           // journalctl -o short-unix
	`${_:hostname} ${_:time} $_ $_ ${_:word}: `,          // journalctl -o short-full
	`$time $_ http.log.access${_:word} handled request `, // Caddy's console format
)

// envelopes are JSON objects that have a line in one of their members.
var envelopes = []envelope{
	{line: "log", time: "time", required: "stream"},                                   // Docker's json-file driver, and Fluent Bit
	{line: "MESSAGE", time: "__REALTIME_TIMESTAMP", required: "__REALTIME_TIMESTAMP"}, // journald
	{line: "textPayload", time: "timestamp", required: "timestamp"},                   // Google Cloud Logging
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
