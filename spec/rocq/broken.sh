#!/usr/bin/env bash
# Breaks each rule of Rules.v, PartsRules.v, ClockRules.v and CalendarRules.v in turn, and fails if
# the proof still goes through without it. Run by `make broken` once the proofs are checked.
set -euo pipefail
cd "$(dirname "$0")"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cp Lease.v Sums.v Windows.v State.v Steps.v Cover.v Books.v Theorem1.v Lease.vo Sums.vo Windows.vo State.vo "$dir"
cp Parts.v PartsBuckets.v ClusterClock.v OnlyGrows.v Epochs.v Theorem0.v "$dir"

# Arguments: the module of the rules, the modules of the proof, and the rules.
break_each() {
	local module=$1 proof=$2 rule name sound broken text file
	shift 2
	for rule in "$@"; do
		IFS='|' read -r name sound broken <<<"$rule"
		text=$(<"$module.v")
		[[ $text == *"$sound"* ]] || { echo "broken: $name: $module.v has no '$sound'"; exit 1; }
		printf '%s\n' "${text/"$sound"/"$broken"}" >"$dir/$module.v"
		(cd "$dir" && coqc -q "$module.v" >"$dir/log" 2>&1) ||
			{ echo "broken: $name: the broken rule is no definition"; cat "$dir/log"; exit 1; }
		for file in $proof none; do
			[[ $file != none ]] || { echo "broken: $name: the theorem is proved without it"; exit 1; }
			(cd "$dir" && coqc -q "$file.v" >"$dir/log" 2>&1) || break
		done
		echo "broken: without $name the proof fails, in $file.v"
	done
}

# These come first, while the directory has the sound proof of Theorem 1.
cp Calendar.v Rules.vo Steps.vo Cover.vo Books.vo Theorem1.vo "$dir"
break_each CalendarRules Calendar 'K2|:= last <= t.|:= last <= t + 1.' \
	'K7|:= last + offset <= window_end.|:= last + offset <= window_end + 1.' \
	'K8|:= after = before.|:= after <= before.'

# The rule, the definition as it is, and a broken one.
rules=(
	'R1|Stamps s x := x = C s;|Stamps s x := 0 <= x <= C s;'
	'R2|Resume s x := x = T s;|Resume s x := T s <= x;'
	'R3|Valid s e := term e = epoch s;|Valid s e := True;'
	'R4|Effect s x := Z.max (T s) x;|Effect s x := x;'
	'R5|Ttl s x := x = Until (cal s) (T s) - T s;|Ttl s x := x = Until (cal s) (T s);'
	'R6|Life ttl := Safe_life ttl;|Life ttl := ttl;'
	'R7|Start _ := 0;|Start age := age;'
	'R8|MayReturn s e w := ret e = false /\ w = window s;|MayReturn s e w := w = window s;'
	'R9|Waits x := x = open;|Waits x := True;'
	'R10|MayAdmit left := 0 < left|MayAdmit left := True'
)
break_each Rules 'Steps Cover Books Theorem1' "${rules[@]}"

stop='P3|stop - now <= until - T.|stop - now <= until - T + 1.'
reuse='P2|:= now + period.|:= now + period - 1.'
charge='P1|:= charged <= amount.|:= charged <= amount + 1.'
break_each PartsRules Parts "$charge" "$reuse" "$stop" \
	'P4|:= T <? until + M.|:= T <? until.' \
	'P4 (cooldown)|<= counts_until - T.|<= counts_until - T + 1.' \
	'P5 (uses)|:= 1 + ceil (Z.max 0 ttl) period.|:= 1.' \
	'P5 (longer period)|(ceil M period).|1.'
break_each PartsRules PartsBuckets "$charge" "$reuse" "$stop" \
	'P4 (unused)|:= ready <= now.|:= ready <= now + 1.' \
	'P1 (capacity)|:= burst - held.|:= burst.' \
	'P1 (refill)|:= refill - rates.|:= refill.' \
	'P1 (rate)|:= rates <= refill.|:= True.'

break_each ClockRules 'ClusterClock OnlyGrows Epochs Theorem0' \
	'R2 (reset)|: Z := mono h.|: Z := received h.' \
	'R2 (boot)|:= of_boot r = boot h.|:= True.' \
	'R2 (index)|(fst p <= fst (at_position r))%nat|True' \
	'R2 (term)|snd (at_position r) = snd p|True' \
	'R2 (voter)|:= In t terms.|:= True.' \
	'R2 (wall clocks)|<= margin.|<= margin + 1.'
