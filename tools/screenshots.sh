#!/usr/bin/env bash
# Captures the manual's screenshots from a three-node cluster, with traffic through two agents.
# Usage, from the repository's root: tools/screenshots.sh BINARY DIRECTORY [cluster] [trace] [replay]
# It needs Linux, chromium, tmux, curl 7.84 or later, and the loopback ports 27101 to 27304.
set -euo pipefail

leased=$(realpath "$1") out=$(realpath "$2") root=$PWD
shift 2
(($#)) || set -- cluster trace replay
hash chromium tmux curl unshare
unset "${!LEASED_@}" NO_COLOR
export TMPDIR=/dev/shm # a slow disk would cause elections and warnings
work=$(mktemp -d)
trap 'stop; rm -rf "$work"' EXIT
cd "$work"

# stop ends the background processes, newest first, so that the agents can return their credits.
stop() {
	local pid
	for pid in $(jobs -pr | tac); do
		kill "$pid" && wait "$pid" || true
	done
}

# retry COMMAND... repeats a command until it succeeds, for at most two minutes.
retry() {
	local deadline=$((SECONDS + 120))
	until "$@"; do
		((SECONDS < deadline)) || { echo "timed out: $*" >&2 && exit 1; }
		sleep 1
	done
}

# capture NAME WIDTH,HEIGHT URL writes NAME.png.
capture() {
	local flags=(--headless --disable-gpu --hide-scrollbars --no-first-run --disable-sync
		--disable-background-networking --disable-component-update --user-data-dir="$work/chromium")
	((EUID)) || flags+=(--no-sandbox) # Chromium does not start as root otherwise
	timeout 300 chromium "${flags[@]}" --virtual-time-budget=1000 --window-size="$2" \
		--screenshot="$1.png" "$3" >chromium.log 2>&1 || { cat chromium.log >&2 && exit 1; }
	mv -v "$1.png" "$out/"
}

start_nodes() {
	local n
	for n in 1 2 3; do
		"$leased" serve --id "n$n" --data-dir "n$n" --bootstrap-expect 3 --log-level error \
			--listen "127.0.0.1:27${n}01" --raft-listen "127.0.0.1:27${n}02" --join 127.0.0.1:27103 \
			--gossip-listen "127.0.0.1:27${n}03" --http-listen "127.0.0.1:27${n}04" &
		retry curl -s -o /dev/null "127.0.0.1:27${n}04/readyz"
	done
	retry curl -sf -o /dev/null 127.0.0.1:27104/readyz
	export LEASED_ENDPOINTS=127.0.0.1:27101,127.0.0.1:27201,127.0.0.1:27301
}

# configure makes its changes as named clients, which the audit log shows.
configure() {
	cat >access.yaml <<-EOF
		clients:
		  - {name: ops, operate: true}
		  - {name: billing, change: [tenants]}
		  - {name: web, lease: ["*"]}
		  - {name: "*", read: ["*"]}
	EOF
	cat >budgets.yaml <<-EOF
		budgets:
		  - name: llm
		    limits: [{metric: tokens, kind: sliding, amount: 900_000, per: 1m}]
		  - name: partner-api
		    limits: [{metric: requests, amount: 3000, per: 10m}]
		  - name: tenants
		    keyed: true
		    limits: [{metric: calls, amount: 1000, per: 1d}]
		    plans: {pro: [{metric: calls, amount: 5000}]}
	EOF
	local name
	for name in ops billing web; do
		(umask 077 && "$leased" access token "$name" >"$name.token")
	done
	"$leased" access apply -f access.yaml --token-file ops.token
	"$leased" budget apply -f budgets.yaml --token-file ops.token
	"$leased" key set tenants acme --plan pro --token-file billing.token
	"$leased" key set tenants globex --plan pro --token-file billing.token
	"$leased" key set tenants acme --limit calls=6000 --for 48h --token-file ops.token
}

# start_agent HOST runs an agent in a UTS namespace, so that the pictures name HOST as a lease
# holder instead of this machine.
start_agent() {
	unshare --map-root-user --uts sh -c 'hostname "$0" && exec "$@"' "$1" "$leased" agent \
		--token-file web.token --http-listen "unix:$work/$1.sock" --listen 127.0.0.1:0 &
	retry curl -sf -o /dev/null --unix-socket "$1.sock" localhost/readyz
}

# send HOST RATE BODY sends checks to an agent in the background.
send() {
	curl -s --unix-socket "$1.sock" --rate "$2" --oauth2-bearer "$(<web.token)" -d "$3" \
		'localhost/v1/check#[1-100000]' >/dev/null &
}

throttled() { "$leased" top tenants acme | grep ^THROTTLED; }

read_terminal() { tmux -S tmux.sock capture-pane -e -p >top.txt && grep -q HOLDER top.txt; }

# capture_top runs "leased top" in a terminal, and converts its screen to HTML. A line has one style.
capture_top() {
	tmux -u -S tmux.sock -f /dev/null new-session -d -x 100 -y 20 \
		timeout --foreground 120 "$leased" top
	retry read_terminal
	tmux -S tmux.sock send-keys q
	{
		echo '<meta charset="utf-8"><style>body {background: #12161c; margin: 16px 20px}
			pre, pre * {font: 15px/21px monospace; color: #e6edf3} .s1 {font-weight: bold}
			.s2 {color: #8b98a5} .s31 {color: #f47067} .s33 {color: #e3b341}</style><pre><span>'
		sed -E 's/&/\&amp;/g; s/</\&lt;/g; s/\x1b\[49m//g; s/(\x1b\[[0-9;]+m)\x1b\[39m/\1/g
			s/\x1b\[(0;)?([0-9]+)m/<\/span><span class="s\2">/g' top.txt
	} | sed -z 's/<span>\n/<span>/' >top.html
	capture top "950,$(($(grep -c '[A-Za-z][A-Za-z]' top.txt) * 21 + 32))" "file://$work/top.html"
}

cluster() {
	start_nodes
	configure
	start_agent web-1
	start_agent web-2
	send web-1 10/s '{"budget": "llm", "cost": 600}'
	send web-2 8/s '{"budget": "llm", "cost": 450}'
	send web-2 4/s '{"budget": "partner-api"}'
	send web-1 3/s '{"budget": "tenants", "key": "acme", "cost": 50}'
	send web-2 2/s '{"budget": "tenants", "key": "globex", "cost": 10}'
	send web-2 1/s '{"budget": "tenants", "key": "initech", "cost": 2}'
	retry throttled
	capture web-ui 1280,766 http://127.0.0.1:27104/
	capture web-ui-key 1280,668 'http://127.0.0.1:27104/?find=acme'
	capture_top
	stop
}

trace() {
	"$leased" demo --limiters 8 --speedup 20 --trace-dir trace --html trace.html
	capture trace-report 1200,800 "file://$work/trace.html"
}

replay() {
	(cd "$root" && "$leased" replay -f examples/replay/budgets.yaml examples/replay/access.log \
		--html "$work/replay.html")
	capture replay-report 1100,736 "file://$work/replay.html"
}

for part; do
	case $part in
	cluster | trace | replay) "$part" ;;
	*) echo "unknown part $part: want cluster, trace or replay" >&2 && exit 2 ;;
	esac
done
