--------------------------- MODULE DirectDecision ---------------------------
(*****************************************************************************)
(* DIRECT DECISIONS: the cluster decides requests one by one, in batches,    *)
(* and charges each as it would charge a lease of exactly that size.  The    *)
(* bounds of WindowLease, SlidingLease and BucketLease still hold.           *)
(* (Notations: see WindowLease.  The command: internal/direct.)      *)
(*                                                                           *)
(* One client sends the batches 1..Batches, several at a time.  Each message *)
(* also carries the client's FLOOR, below which it admits nothing any more,  *)
(* and the grants that it has left UNUSED.  The state machine refunds those, *)
(* ends the timed charges of the batches below the floor, and then decides   *)
(* the batch, or repeats its stored answers to a retry.                      *)
(*                                                                           *)
(* The network keeps every request, and delivers it at any time, any number  *)
(* of times, or never.  As in SlidingLease, a command takes effect when it   *)
(* is stamped.  Every item costs one credit of each account that it names.   *)
(*****************************************************************************)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS Kind,     \* account -> "window", "sliding" or "bucket"
          Item,     \* item -> [batch, accounts, amount]; amount is its own, or 0
          Batches,  \* the number of batches
          Retried,  \* the batches that may be sent twice
          Limit,    \* the amount of a window; the burst of a bucket
          Per,      \* the period of a window; the time in which a bucket gains a token
          Ttl,      \* the duration of a timed charge
          LRate, CRate

VARIABLES C,       \* the leader's reading of the cluster clock
          sm,      \* the replicated state: see Init
          net,     \* every request that was sent
          age,     \* batch -> attempt -> time since its send, on the client's clock
          resp,    \* batch -> attempt -> the response on its way: item -> time left, or -1
          closed,  \* the batches that the client has finished
          unused,  \* the grants that it has given up for good
          mon      \* ghost: account -> a monitor of what was admitted

vars == <<C, sm, net, age, resp, closed, unused, mon>>

Max(a, b) == IF a > b THEN a ELSE b
Min(a, b) == IF a < b THEN a ELSE b
Least(S) == CHOOSE x \in S : \A y \in S : x <= y
Greatest(S) == CHOOSE x \in S : \A y \in S : y <= x
RECURSIVE Sum(_, _)
Sum(f, n) == IF n = 0 THEN 0 ELSE f[n] + Sum(f, n - 1)
LMax == Greatest(LRate)
Accounts == DOMAIN Kind
Items == DOMAIN Item
ItemsOf(b) == {i \in Items : Item[i].batch = b}
NoGrants == [i \in Items |-> -1]
Life(ttl) == (ttl * Least(CRate)) \div LMax                              \* R6
\* A sliding window is watched over M real instants, in which cluster time advances by Per at most.
M == Per \div LMax + 1

(* ------------------------------- accounts ------------------------------ *)
\* A charge counts until its window ends, until one period after it expires, or until it expires.
Counts(a, e, t) == e.exp + (IF Kind[a] = "sliding" THEN Per ELSE 0) > t
Charged(s, a) == Sum([i \in Items |-> IF Counts(a, s.tab[i][a], s.T) THEN s.tab[i][a].amt ELSE 0],
                     Len(Item))
Expiry(a, t) == IF Kind[a] = "window" THEN (t \div Per + 1) * Per ELSE t + Ttl
\* A token has Per parts, and a bucket gains one part in each unit of time.  Refill stops where
\* the tokens and the outstanding charges fill the bucket, as in BucketLease.
RECURSIVE Advance(_, _)
Advance(s, t) ==
  IF s.T >= t THEN s
  ELSE Advance([s EXCEPT !.T = @ + 1,
                         !.tok = [a \in Accounts |-> IF Kind[a] # "bucket" THEN 0
                                   ELSE Min((Limit - Charged(s, a)) * Per, @[a] + 1)]], t)
\* Adds n credits to the charges of item i in the accounts A.
Charge(s, i, A, n) ==
  [s EXCEPT !.tab[i] = [a \in Accounts |-> IF a \in A THEN [@[a] EXCEPT !.amt = @ + n] ELSE @[a]],
            !.tok = [a \in Accounts |-> IF a \in A /\ Kind[a] = "bucket" THEN @[a] - n * Per
                                        ELSE @[a]]]
\* Ends the timed charges of the batches B just after the current instant.
Shorten(s, B) ==
  [s EXCEPT !.tab = [i \in Items |-> [a \in Accounts |->
     IF Item[i].batch \in B /\ Kind[a] # "window" THEN [@[i][a] EXCEPT !.exp = Min(@, s.T + 1)]
     ELSE @[i][a]]]]
Stored(s) == {b \in 1..Batches : s.at[b] >= 0}
\* Raises the floor to f, and drops the answers below it.
Drop(s, f) ==
  [s EXCEPT !.floor = Max(@, f),
            !.at = [b \in 1..Batches |-> IF b < f THEN -1 ELSE @[b]],
            !.dur = [i \in Items |-> IF Item[i].batch < f THEN -1 ELSE @[i]],
            !.refundable = {i \in @ : Item[i].batch >= f}]

(* -------------- the rules; MCDirect replaces them one at a time -------------- *)
\* R8: a batch is decided once.  Without it: D_abl_noserial, D_abl_nostale.
IsNew(s, b) == b >= s.floor /\ b \notin Stored(s)
\* R5: a retry is told what is left.  Without it: D_abl_noelapsed.
Elapsed(s, b) == s.T - s.at[b]
\* R5: a grant ends with the first of its charges.  Without it: D_abl_longest.
Duration(S) == Least(S)
\* An item's own amount lowers the limit, and never raises it.  Without it: D_abl_raise.
Amount(own) == IF own = 0 THEN Limit ELSE Min(own, Limit)
\* An item is charged to all its accounts or to none.  Without it: D_abl_partial.
Payers(named, fit) == IF fit = named THEN named ELSE {}
\* R8: a grant is refunded once ...  Without it: D_abl_twice.
AfterRefund(refundable, i) == refundable \ {i}
\* ... and only while its charge counts.  Without it: D_abl_laterefund.
MayRefund(a, e, t) == Counts(a, e, t)
\* Refunds come before the floor, which drops the batch.  Without it: D_abl_floorfirst.
RefundsFirst == TRUE
\* Only the client confirms.  A batch that the state machine forgets may still be admitted on, so
\* its charges stay.  Without it: D_abl_forced_sliding, D_abl_forced_bucket.
OnForget(s, b) == s
\* The floor passes a batch only after its admissions.  Without it: D_abl_early_sliding, _bucket.
Confirmed == closed
\* R8: a grant is either admitted or unused.  Without it: D_abl_used.
GivenUp(granted, admitted) == granted \ admitted
\* R7: a response is timed from the send of its own attempt.  Without it: D_abl_lastsend.
Age(b, n) == age[b][n]

(* --------------------------- the state machine ------------------------- *)
Returnable(s, i) == {a \in Item[i].accounts : MayRefund(a, s.tab[i][a], s.T)}
RECURSIVE Refund(_, _)
Refund(s, I) ==
  IF I = {} THEN s
  ELSE LET i == Least(I) IN
       Refund(IF i \notin s.refundable THEN s
              ELSE [Charge(s, i, Returnable(s, i), -1) EXCEPT !.refundable = AfterRefund(@, i)],
              I \ {i})

Confirm(s, f) ==
  LET missed == {i \in s.refundable \cap unused : Item[i].batch < f /\ Returnable(s, i) # {}}
  IN  [Drop(Shorten(s, {b \in Stored(s) : b < f}), f) EXCEPT !.lost = @ \cup missed]

HasRoom(s, i, a) == IF Kind[a] = "bucket" THEN s.tok[a] >= Per
                    ELSE Charged(s, a) < Amount(Item[i].amount)
DecideItem(s, i) ==
  LET named == Item[i].accounts
      fit == {a \in named : HasRoom(s, i, a)}
      A == Payers(named, fit)
      charged == [Charge(s, i, A, 1) EXCEPT !.tab[i] =
                   [a \in Accounts |-> IF a \in A THEN [@[a] EXCEPT !.exp = Expiry(a, s.T)] ELSE @[a]]]
  IN  IF fit # named THEN [charged EXCEPT !.dur[i] = -1]
      ELSE [charged EXCEPT !.dur[i] = Duration({Expiry(a, s.T) - s.T : a \in named}),
                           !.refundable = @ \cup {i}]
RECURSIVE DecideItems(_, _)
DecideItems(s, I) == IF I = {} THEN s ELSE DecideItems(DecideItem(s, Least(I)), I \ {Least(I)})
Decide(s, b) == IF b > 0 /\ IsNew(s, b) THEN [DecideItems(s, ItemsOf(b)) EXCEPT !.at[b] = s.T] ELSE s

Answers(s, b) == [i \in Items |-> IF Item[i].batch = b /\ s.dur[i] >= 0
                                  THEN Max(0, s.dur[i] - Elapsed(s, b)) ELSE -1]

(* --------------------------------- steps ------------------------------- *)
Init ==
  /\ C = 0 /\ net = {} /\ closed = {} /\ unused = {}
  /\ sm = [T |-> 0,                                   \* cluster time of the last command
           tab |-> [i \in Items |-> [a \in Accounts |-> [amt |-> 0, exp |-> 0]]],
           tok |-> [a \in Accounts |-> IF Kind[a] = "bucket" THEN Limit * Per ELSE 0],
           floor |-> 1,                               \* lower serials are stale
           at |-> [b \in 1..Batches |-> -1],          \* when a stored batch was decided
           dur |-> NoGrants,                          \* the stored answers
           refundable |-> {},                         \* stored grants that were not refunded
           lost |-> {}]                               \* ghost: refunds that the floor prevented
  /\ age = [b \in 1..Batches |-> <<>>] /\ resp = [b \in 1..Batches |-> <<>>]
  /\ mon = [a \in Accounts |-> [k \in 1..M |-> 0]]

\* The monitor of a window counts since the roll, and that of a sliding window at each of the last M
\* real instants.  That of a bucket is the least bucket that would have admitted everything.
Tick ==
  /\ \E d \in LRate : C' = C + d
  /\ \E f \in CRate : age' = [b \in 1..Batches |-> [n \in DOMAIN age[b] |->
                                Min(Life(Max(Per, Ttl)), age[b][n] + f)]]
  /\ mon' = [a \in Accounts |->
       CASE Kind[a] = "window"  -> mon[a]
         [] Kind[a] = "sliding" -> [k \in 1..M |-> IF k = 1 THEN 0 ELSE mon[a][k - 1]]
         [] Kind[a] = "bucket"  -> [mon[a] EXCEPT ![1] = Max(0, @ - LMax)]]
  /\ UNCHANGED <<sm, net, resp, closed, unused>>

Failover == C' = sm.T /\ UNCHANGED <<sm, net, age, resp, closed, unused, mon>>

Floor == Least((1..(Batches + 1)) \ Confirmed)
Request(b, n) == [serial |-> b, attempt |-> n, floor |-> Floor, unused |-> unused]

Send(b) ==
  /\ b \notin closed /\ Len(age[b]) < (IF b \in Retried THEN 2 ELSE 1)
  /\ {c \in 1..(b - 1) : age[c] = <<>>} \subseteq closed        \* serials are used in order
  /\ net' = net \cup {Request(b, Len(age[b]) + 1)}
  /\ age' = [age EXCEPT ![b] = Append(@, 0)] /\ resp' = [resp EXCEPT ![b] = Append(@, NoGrants)]
  /\ UNCHANGED <<C, sm, closed, unused, mon>>

SendFloor ==           \* a batch without items
  /\ <<Floor, unused>> # <<1, {}>> /\ net' = net \cup {Request(0, 0)}
  /\ UNCHANGED <<C, sm, age, resp, closed, unused, mon>>

Commit(m) ==
  LET s == Advance(sm, C)
      b == m.serial
  IN  /\ sm' = Decide(IF RefundsFirst THEN Confirm(Refund(s, m.unused), m.floor)
                      ELSE Refund(Confirm(s, m.floor), m.unused), b)
      \* R9: the client drops responses to a closed batch.
      /\ resp' = IF b \in Stored(sm') \ closed THEN [resp EXCEPT ![b][m.attempt] = Answers(sm', b)]
                 ELSE resp
      /\ mon' = [a \in Accounts |-> IF Kind[a] = "window" /\ C \div Per > sm.T \div Per
                                    THEN [mon[a] EXCEPT ![1] = 0] ELSE mon[a]]
      /\ UNCHANGED <<C, net, age, closed, unused>>

Forget ==              \* the history is bounded: the state machine drops its oldest batch
  /\ Stored(sm) # {}
  /\ LET b == Least(Stored(sm)) IN sm' = Drop(OnForget(sm, b), b + 1)
  /\ UNCHANGED <<C, net, age, resp, closed, unused, mon>>

Close(b, I) ==
  /\ closed' = closed \cup {b} /\ unused' = unused \cup I
  /\ age' = [age EXCEPT ![b] = <<>>] /\ resp' = [resp EXCEPT ![b] = <<>>]
  /\ UNCHANGED <<C, sm, net>>

\* R10: one clock reading decides for all callers of a batch.  Any of them may have left.
Accept(b) ==
  \E n \in DOMAIN resp[b] :
    LET granted == {i \in Items : resp[b][n][i] >= 0} IN
    /\ granted # {}
    /\ \E admitted \in SUBSET {i \in granted : Age(b, n) < Life(resp[b][n][i])} :
         /\ Close(b, GivenUp(granted, admitted))
         /\ mon' = [a \in Accounts |-> [mon[a] EXCEPT ![1] = @ +
                      Cardinality({i \in admitted : a \in Item[i].accounts}) *
                      (IF Kind[a] = "bucket" THEN Per ELSE 1)]]

\* The response has no grant, or the client stops waiting.  It may list all items as unused.
Abandon(b) == age[b] # <<>> /\ (\E I \in {{}, ItemsOf(b)} : Close(b, I)) /\ UNCHANGED mon

Next == \/ Tick \/ Failover \/ SendFloor \/ Forget
        \/ \E m \in net : Commit(m)
        \/ \E b \in 1..Batches : Send(b) \/ Accept(b) \/ Abandon(b)
Spec == Init /\ [][Next]_vars
-----------------------------------------------------------------------------
\* If every item of a window has a lower amount of its own, the largest of them is the bound.
BoundOf(a) ==
  IF Kind[a] = "bucket" THEN Limit * Per
  ELSE Min(Limit, Greatest({IF Item[i].amount = 0 THEN Limit ELSE Item[i].amount :
                            i \in {j \in Items : a \in Item[j].accounts}}))
\* Safe of WindowLease, and AnyInterval of SlidingLease and BucketLease.
Safe == \A a \in Accounts : Sum(mon[a], M) <= BoundOf(a)
ChargedOnce == \A i \in Items, a \in Accounts : sm.tab[i][a].amt \in 0..1
AllOrNothing == \A i \in Items : {a \in Accounts : sm.tab[i][a].exp > 0} \in {{}, Item[i].accounts}
\* The client's floor never drops an unused grant that could still be refunded.
NoLostRefund == sm.lost = {}
\* Must be reachable: after an unused grant was refunded, the next batch attains the bound.
NeverReused == ~ \E a \in Accounts : /\ 1 \in unused /\ sm.tab[1][a].amt = 0
                                     /\ Counts(a, sm.tab[1][a], sm.T) /\ sm.tab[1][a].exp > 0
                                     /\ Sum(mon[a], M) = BoundOf(a)
\* Must be reachable: a confirmation lets a bucket grant again before the first charge would expire.
NeverSooner == ~ (sm.T < Ttl /\ \A i \in Items : sm.tab[i][1].amt = 1)
=============================================================================
