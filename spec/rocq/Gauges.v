(** * A token bucket that is edited

    A gauge is the usage that a bucket has not refilled. An edit adds a gauge for the new bucket
    and keeps the earlier ones, of which the larger go on limiting. GaugesSafe.v proves the bound,
    and GaugesBroken.v shows that each rule is needed.

    Amounts are in a unit so small that rates are whole numbers, and time is cluster time. The open
    charges are one sum, and their credits may end in any order and at any time, which includes
    every way to merge them. The model assumes that a holder spends a credit only while its charge
    is open (Charges.v, AccountSafe.v).

    The model omits credits, debts, resets, sharing, regional parts and limits of other kinds. The
    theorem starts from any gauges, so it applies from the first grant after a change of kind, but
    it says nothing about usage from before that change. *)
Require Export Dominance.
From Coq Require Export Permutation.

Record Bucket := bucket { burst : Z; rate : Z }.
Record Gauge := gauge { of : Bucket; level : Z }.

Record State := state {
  now : Z;
  limit : Bucket;
  gauges : list Gauge;
  (* The account knows only the sum of these two, which is its open charges. *)
  held : Z;                 (* leased credits that holders have not spent *)
  used : Z;                 (* credits that holders have spent, and no gauge has counted yet *)
  admitted : Z }.           (* all credits that were ever spent; the account never reads it *)

Definition open s := held s + used s.

Definition new b := state 0 b [gauge b 0] 0 0 0.

(** Usage beyond the burst was granted by another bucket, and is no debt. *)
Definition count n g := gauge (of g) (Z.max (level g) (Z.min (level g + n) (burst (of g)))).

Definition refill d g := gauge (of g) (Z.max 0 (level g - rate (of g) * d)).

(** The highest usage among the buckets that are not larger than b. *)
Fixpoint inherited b (gs : list Gauge) :=
  match gs with
  | [] => 0
  | g :: rest =>
      if burst (of g) <=? burst b then Z.max (level g) (inherited b rest) else inherited b rest
  end.

(** The earlier gauges after an edit to b. The new gauge replaces one of equal burst, and a larger
    one refills at least as fast as b from now on. *)
Definition earlier b : list Gauge -> list Gauge := flat_map (fun g =>
  if burst (of g) <? burst b then [g]
  else if burst (of g) =? burst b then []
  else [gauge (bucket (burst (of g)) (Z.max (rate (of g)) (rate b))) (level g)]).

(** An edit rule returns the gauges after an edit. GaugesBroken.v has wrong ones. *)
Definition Rule := State -> Bucket -> list Gauge.
Definition rule : Rule := fun s b => gauge b (inherited b (gauges s)) :: earlier b (gauges s).

(** A full list folds two gauges into one that leaves no more tokens than either. *)
Definition fold x y := gauge
  (bucket (burst (of y)) (Z.min (rate (of x)) (rate (of y))))
  (Z.max (level y) (level x + burst (of y) - burst (of x))).

Inductive Event :=
| Pass (d : Z)
| Edit (b : Bucket)
| Grant (n : Z)
| Spend (n : Z)             (* a holder admits requests *)
| Refund (n : Z)
| Close (spent unspent : Z) (* open credits expire or are reported, and every gauge counts them *)
| Drop (g : Gauge) (rest : list Gauge)
| Fold (x y : Gauge) (rest : list Gauge).

Definition Allowed s e : Prop :=
  let own := burst (limit s) in
  match e with
  | Pass d => 0 <= d
  | Edit b => 0 <= burst b /\ 0 <= rate b
  | Grant n => 0 <= n /\
      Forall (fun g => own <= burst (of g) -> n <= burst (of g) - level g - open s) (gauges s)
  | Spend n | Refund n => 0 <= n <= held s
  | Close spent unspent => 0 <= spent <= used s /\ 0 <= unspent <= held s
  (* The bound needs no smaller gauge. A larger one must have refilled, with nothing open. *)
  | Drop g rest => Permutation (gauges s) (g :: rest) /\
      (burst (of g) < own \/ own < burst (of g) /\ level g = 0 /\ open s = 0)
  | Fold x y rest => Permutation (gauges s) (x :: y :: rest) /\ own < burst (of x) <= burst (of y)
  end.

Definition step (r : Rule) s e :=
  let '(state t b gs h u a) := s in
  match e with
  | Pass d => state (t + d) b (map (refill d) gs) h u a
  | Edit b' => state t b' (r s b') h u a
  | Grant n => state t b gs (h + n) u a
  | Spend n => state t b gs (h - n) (u + n) (a + n)
  | Refund n => state t b gs (h - n) u a
  | Close spent unspent => state t b (map (count (spent + unspent)) gs) (h - unspent) (u - spent) a
  | Drop _ rest => state t b rest h u a
  | Fold x y rest => state t b (fold x y :: rest) h u a
  end.

Definition run r := fold_left (step r).

Fixpoint Valid r (es : list Event) s : Prop :=
  match es with [] => True | e :: rest => Allowed s e /\ Valid r rest (step r s e) end.

(** ** The bound *)

(** The largest burst and the largest rate among p and the edits in es. A fold brings the larger
    of its two bursts into the bound (GaugesBroken.Fold_raises_the_bound). *)
Definition raise p e :=
  match e with
  | Edit b => bucket (Z.max (burst p) (burst b)) (Z.max (rate p) (rate b))
  | Fold _ y _ => bucket (Z.max (burst p) (burst (of y))) (rate p)
  | _ => p
  end.
Definition peak := fold_left raise.

(** The refill during es, at the largest rate so far. A later increase is not retroactive. *)
Definition refilled_by p e := match e with Pass d => rate p * d | _ => 0 end.
Fixpoint refilled (es : list Event) p :=
  match es with [] => 0 | e :: rest => refilled_by p e + refilled rest (raise p e) end.

(** The current bucket has a gauge, and no amount is negative. *)
Definition Well_formed s :=
  (exists g, In g (gauges s) /\ of g = limit s) /\ Forall (fun g => 0 <= level g) (gauges s) /\
  0 <= burst (limit s) /\ 0 <= rate (limit s) /\ 0 <= held s /\ 0 <= used s.

(** The interval is the events [during]. What it admits, and what holders can still spend after it,
    is at most the largest burst plus the refill.

    The buckets count from a state s0 whose open charges fit its burst. That is the start of the
    interval, unless a burst was lowered below the open leases. In that case it is the last grant
    before the interval, so the bucket that granted those leases counts too. *)
Definition Safe r := forall s0 before during,
  Well_formed s0 -> open s0 <= burst (limit s0) ->
  let s1 := run r before s0 in
  let s2 := run r during s1 in
  let p := peak before (limit s0) in
  Valid r before s0 -> Valid r during s1 ->
  admitted s2 - admitted s1 + held s2 <= burst (peak during p) + refilled during p.
