---------------------------- MODULE ClusterClock ----------------------------
(*****************************************************************************)
(* Where the cluster clock of WindowLease comes from: a Raft log, leaders    *)
(* with drifting monotonic clocks, elections, deposed leaders that do not    *)
(* know it, restarts, reboots, and code that is paused between reading the   *)
(* clock and appending the command.  (Notations: see WindowLease.)           *)
(*                                                                           *)
(* CONTRACT (what the leases need, and all they need).  Let "read" be the    *)
(* instant at which a command's stamp was read from the clock, and           *)
(* "append" the later one at which it entered a leader's log.  Then along    *)
(* the committed log, of commands i before j:                                *)
(*    Monotone   stamp(i) <= stamp(j)                                        *)
(*    NeverFast  stamp(j) - stamp(i) <= LMax * (append(j) - read(i))         *)
(*                                                                           *)
(* Raft is reduced to what matters here: an election takes a quorum's        *)
(* votes in one step; a leader copies its whole log to a follower in one     *)
(* step; terms, the up-to-date check, overwritten suffixes and the           *)
(* commit-only-own-term rule are as in Raft.                                 *)
(*                                                                           *)
(* An epoch is named by the term of the barrier that opens it.               *)
(*                                                                           *)
(* A server's AGE is the time on its monotonic clock since it last received  *)
(* a stamped entry, so every stamp in its log is at least that old.  The     *)
(* code keeps a clock reading; the model keeps the time since that reading.  *)
(*****************************************************************************)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS Server, Rate,            \* units a tick a server's clock may advance
          Ahead,   \* how far the median of the voters' wall clocks may be ahead; {}: no wall clocks
          Lag,     \* how far the wall time that the log has for its last stamp may be behind
          Margin,  \* what a leader subtracts from the downtime that wall clocks measure
          Jump,    \* the age that a reading of an earlier boot appears to have
          MaxNow, MaxTerm, MaxLen, MaxStored  \* bounds for TLC

VARIABLES
  now,    \* real time, in ticks (ghost: nobody reads it)
  term,   \* Server -> current term
  log,    \* Server -> sequence of entries
  lead,   \* servers that believe they lead
  ready,  \* those that may stamp
  clock,  \* Server -> its reading of the cluster clock; 0 unless it is ready
  age,    \* Server -> its age
  disk,   \* Server -> the reading in its data directory, or NoReading
  hand,   \* Server -> a stamp read and not yet appended, or None
  done    \* ghost: the committed log

vars == <<now, term, log, lead, ready, clock, age, disk, hand, done>>

Max(a, b) == IF a > b THEN a ELSE b
LMax == CHOOSE r \in Rate : \A q \in Rate : q <= r
Quorum == {Q \in SUBSET Server : 2 * Cardinality(Q) > Cardinality(Server)}

\* term: of the leader that appended it.  epoch: the leadership under which its
\* stamp was read.  A barrier (bar) opens an epoch and has no time of its own.
Zero == [term |-> 0, epoch |-> 0, bar |-> TRUE, stamp |-> 0, read |-> 0, append |-> 0]
None == [epoch |-> 0, stamp |-> 0, read |-> 0]
\* pos: the log's position when the reading was stored.  boot: the host has not rebooted since.
NoReading == [age |-> 0, pos |-> <<0, 0>>, boot |-> FALSE]
Last(l) == IF l = <<>> THEN Zero ELSE l[Len(l)]
Position(l) == <<Len(l), Last(l).term>>
Prefix(l, m) == Len(l) <= Len(m) /\ SubSeq(m, 1, Len(l)) = l
UpToDate(l, m) == \/ Last(l).term > Last(m).term
                  \/ Last(l).term = Last(m).term /\ Len(l) >= Len(m)

(* The rules; MCClock replaces them one at a time. *)
\* R3  The state machine drops a command whose epoch is not the last one opened.
\*     Why: a stamp can be read under one leadership and appended under another, by code
\*     that slept through the loss and the regain; Raft takes it as a new proposal.
\*     Without it: C_abl_anyepoch (time goes back), C_abl_anyepoch_fast (it leaps ahead).
Valid(l, i) == LET B == {j \in 1..i : l[j].bar}
               IN  B # {} /\ l[i].epoch = l[CHOOSE j \in B : \A k \in B : k <= j].epoch
\* The last entry that has effect, and cluster time according to a log.
LastEff(l) == LET V == {i \in 1..Len(l) : ~l[i].bar /\ Valid(l, i)}
              IN  IF V = {} THEN Zero ELSE l[CHOOSE i \in V : \A j \in V : j <= i]
TimeOf(l) == LastEff(l).stamp
\* R2  A stamped entry resets the age of the server that receives or appends it.
\*     Without it: C_abl_noreset.
OnReceive(s) == 0
\* R2  A restarted server takes its age from the stored reading, if that is of this boot and of
\*     this log.  Otherwise its age is the time since the process started.
\*     Without them: C_abl_anyboot, C_abl_anyposition.
SameBoot(d) == d.boot
SameLog(d, l) == d.pos = Position(l)
OnStart(d, l) == IF SameBoot(d) /\ SameLog(d, l) THEN d.age ELSE 0
\* R2  Leader l may use the age of a voter whose log has an entry of l's term, and with it all of
\*     l's earlier log.  Without it: C_abl_anyvoter.
CaughtUp(l, q) == \E i \in 1..Len(log[q]) : log[q][i].term = term[l]
\* R2  The downtime by the wall clocks: their median, minus the wall time that the log has for
\*     its last stamp, minus the margin.  ASSUMPTION: the two errors add up to at most Margin.
\*     Without it: C_abl_wall, C_abl_lag.  The code takes this step only if the leader's own
\*     reading is lost, and caps it; the model may take it at any election.
Downtime(l) == IF LastEff(l).bar THEN {}
               ELSE {LMax * (now - LastEff(l).read) + a + b - Margin : a \in Ahead, b \in Lag}
\* R2  A new leader's clock when its barrier is committed: the log's time plus the greatest age
\*     that was reported, which is q's or its own, or plus the downtime if that is greater.
OnReady(l) == {TimeOf(log[l]) + Max(Max(age[l], age[q]), d) :
                 q \in {v \in Server : CaughtUp(l, v)}, d \in {0} \cup Downtime(log[l])}

\* Server q has acknowledged the entries p to leader l: it has them, in l's term.  Who moved on to
\* a later term since may vote for a leader without them.
\*     Without it: C_abl_anyterm, with 5 servers and 4 terms a committed log is replaced.
Acked(l, q, p) == term[q] = term[l] /\ Prefix(p, log[q])

Init ==
  /\ now = 0 /\ lead = {} /\ ready = {} /\ done = <<>>
  /\ term = [s \in Server |-> 0]
  /\ log = [s \in Server |-> <<>>]
  /\ clock = [s \in Server |-> 0]
  /\ age = [s \in Server |-> 0]
  /\ disk = [s \in Server |-> NoReading]
  /\ hand = [s \in Server |-> None]

\* The servers S may no longer stamp.
Stop(S) == /\ ready' = ready \ S
           /\ clock' = [s \in Server |-> IF s \in S THEN 0 ELSE clock[s]]

Tick ==
  /\ now < MaxNow
  /\ now' = now + 1
  /\ \E f \in [Server -> Rate] :
       /\ clock' = [s \in Server |-> IF s \in ready THEN clock[s] + f[s] ELSE 0]
       /\ age' = [s \in Server |-> age[s] + f[s]]
       /\ disk' = [s \in Server |-> IF disk[s].boot THEN [disk[s] EXCEPT !.age = @ + f[s]]
                                    ELSE disk[s]]
  /\ UNCHANGED <<term, log, lead, ready, hand, done>>

Elect(s) ==            \* and append the barrier
  /\ Len(log[s]) < MaxLen
  /\ \E Q \in Quorum, t \in 1..MaxTerm :
       /\ s \in Q
       /\ t = 1 + (CHOOSE x \in {term[q] : q \in Q} : \A q \in Q : term[q] <= x)
       /\ \A q \in Server : term[q] = t => q \in Q     \* t not yet voted for
       /\ \A q \in Q : UpToDate(log[s], log[q])
       /\ term' = [q \in Server |-> IF q \in Q THEN t ELSE term[q]]
       /\ lead' = (lead \ Q) \cup {s}
       /\ log' = [log EXCEPT ![s] = Append(@, [Zero EXCEPT !.term = t, !.epoch = t])]
       /\ Stop(Q)
  /\ UNCHANGED <<now, age, disk, hand, done>>

Ready(l) ==            \* R3: a leader stamps only once its barrier is committed
  /\ l \in lead \ ready
  /\ Last(done).term = term[l]
  /\ ready' = ready \cup {l}
  /\ \E r \in OnReady(l) : clock' = [clock EXCEPT ![l] = r]
  /\ UNCHANGED <<now, term, log, lead, age, disk, hand, done>>

Read(l) ==             \* a request has arrived, or the leader is idle: read the clock ...
  /\ l \in lead \cap ready /\ hand[l] = None
  /\ hand' = [hand EXCEPT ![l] = [epoch |-> term[l], stamp |-> clock[l], read |-> now]]
  /\ UNCHANGED <<now, term, log, lead, ready, clock, age, disk, done>>

Append_(l) ==          \* ... and append the stamp, maybe much later, if leader then
  /\ l \in lead /\ hand[l] # None /\ Len(log[l]) < MaxLen
  /\ log' = [log EXCEPT ![l] = Append(@, [term |-> term[l], epoch |-> hand[l].epoch,
               bar |-> FALSE, stamp |-> hand[l].stamp, read |-> hand[l].read, append |-> now])]
  /\ age' = [age EXCEPT ![l] = OnReceive(l)]
  /\ hand' = [hand EXCEPT ![l] = None]
  /\ UNCHANGED <<now, term, lead, ready, clock, disk, done>>

Copy(l, f) ==
  /\ l \in lead /\ f # l /\ term[f] <= term[l] /\ log[f] # log[l]
  /\ log' = [log EXCEPT ![f] = log[l]]
  /\ term' = [term EXCEPT ![f] = term[l]]
  /\ lead' = lead \ {f} /\ Stop({f})
  /\ age' = IF \E i \in 1..Len(log[l]) : ~log[l][i].bar /\ ~Prefix(SubSeq(log[l], 1, i), log[f])
            THEN [age EXCEPT ![f] = OnReceive(f)] ELSE age
  /\ UNCHANGED <<now, disk, hand, done>>

Commit(l) ==
  /\ l \in lead
  /\ \E i \in Len(done)+1..Len(log[l]) :
       /\ log[l][i].term = term[l]
       /\ \E Q \in Quorum : \A q \in Q : Acked(l, q, SubSeq(log[l], 1, i))
       /\ done' = SubSeq(log[l], 1, i)
  /\ UNCHANGED <<now, term, log, lead, ready, clock, age, disk, hand>>

Store(s) ==            \* write the reading; a crash may come between an entry and this step
  /\ log[s] # <<>>
  /\ Cardinality({q \in Server \ {s} : disk[q] # NoReading}) < MaxStored
  /\ disk' = [disk EXCEPT ![s] = [age |-> age[s], pos |-> Position(log[s]), boot |-> TRUE]]
  /\ UNCHANGED <<now, term, log, lead, ready, clock, age, hand, done>>
  /\ disk' # disk

Start(s, d) ==         \* a new process finds the log and the stored reading d
  /\ lead' = lead \ {s} /\ Stop({s})
  /\ disk' = [disk EXCEPT ![s] = d]
  /\ age' = [age EXCEPT ![s] = OnStart(d, log[s])]
  /\ hand' = [hand EXCEPT ![s] = None]
  /\ UNCHANGED <<now, term, log, done>>
Restart(s) == Start(s, disk[s]) /\ vars' # vars
Reboot(s) ==           \* the monotonic clock has a new origin
  disk[s].boot /\ Start(s, [disk[s] EXCEPT !.boot = FALSE, !.age = Jump])

Next == Tick \/ \E s \in Server :
          \/ Elect(s) \/ Ready(s) \/ Read(s) \/ Append_(s) \/ Commit(s)
          \/ Store(s) \/ Restart(s) \/ Reboot(s)
          \/ \E f \in Server : Copy(s, f)
Spec == Init /\ [][Next]_vars
-----------------------------------------------------------------------------
\* The committed commands that have effect.
Eff == {i \in 1..Len(done) : ~done[i].bar /\ Valid(done, i)}
Monotone == \A i, j \in Eff : i <= j => done[i].stamp <= done[j].stamp
NeverFast == \A i, j \in Eff : i < j =>
               done[j].stamp - done[i].stamp <= LMax * (done[j].append - done[i].read)
\* Sanity of the reduced Raft: leader completeness, and a log that only grows.
Complete == \A l \in lead : term[l] >= Last(done).term => Prefix(done, log[l])
OnlyGrows == [][Prefix(done, done')]_vars
\* Not invariants: TLC must find a state that breaks each.  So a stamped command does
\* survive into a later leadership, and a command of another epoch is committed.
NoInherit == ~(\E i \in Eff : done[i].stamp > 0 /\ Last(done).epoch > done[i].epoch)
NoDrop == ~(\E i \in 1..Len(done) : ~Valid(done, i))
=============================================================================
