------------------------------ MODULE MCClock ------------------------------
(*****************************************************************************)
(* ClusterClock for TLC: symmetry, and the ablations of its rules.           *)
(* Sym: renaming the servers changes nothing, so TLC looks at one of each    *)
(* such set of states.                                                       *)
(*****************************************************************************)
EXTENDS ClusterClock, TLC
CONSTANTS s1, s2, s3
Sym == Permutations(Server)
\* A stamp is appended at once (for larger bounds on the rest).
NoPause == \A s \in Server : hand[s] # None =>
             hand'[s] = None /\ (s \in lead => Len(log'[s]) = Len(log[s]) + 1)
\* Ablation of R2, C_abl_noreset: an entry does not reset the age.
KeepAge(s) == age[s]
\* Ablation of R2, C_abl_anyvoter: the leader uses the age of a voter that lacks its last entry.
AnyVoter(l, q) == TRUE
\* Ablation of R2, C_abl_anyboot: a reading of an earlier boot counts.
AnyBoot(d) == TRUE
\* Ablation of R2, C_abl_anyposition: a reading counts although entries were received after it.
AnyPosition(d, l) == TRUE
\* Ablation of R3, C_abl_anyepoch and C_abl_anyepoch_fast: no epoch check, a stamp read
\* under one leadership counts in another.  L1 reads stamp 3 and is paused; L2 is elected,
\* resumes at 0 and commits a grant at 0; L1 is elected again, wakes up and appends stamp
\* 3 in its NEW term: cluster time leaps by 3 in no real time.
AnyEpoch(l, i) == TRUE
\* Elections and copied logs alone, so that 5 servers fit.
NoCommands == hand' = hand
\* Ablation of Raft's commit rule, C_abl_anyterm: who has an entry counts, in whatever term.
AnyTerm(l, q, p) == Prefix(p, log[q])
=============================================================================
