(** * The rules of parts

    A part is a credit that its holder may spend once per period.  Parts.v and PartsBuckets.v follow
    single parts and single credits: a lease of n is n of them, so it may grow and shrink freely.
    Nothing names a holder, so there may be any number of them.

    There are two clocks.  [now] is real time, multiplied by the fastest rate of a cluster clock.  [T] is
    cluster time, which advances no faster (Theorem 0) and may stall.  A command takes effect in one step.
    broken.sh breaks each definition below. *)
Require Export Lease.

Definition ceil (x y : Z) := (x + y - 1) / y.

(** P1.  What is charged after a grant fits the amount.  The same holds for the rates of a bucket. *)
Definition Fits (charged amount : Z) := charged <= amount.
Definition Rate_fits (rates refill : Z) := rates <= refill.
(** P1.  Parts take capacity and refill from a bucket. *)
Definition Capacity (burst held : Z) := burst - held.
Definition Refill (refill rates : Z) := refill - rates.
(** P2.  The earliest next use of a part.  A suspend only delays it. *)
Definition Reuse (now period : Z) := now + period.
(** P3.  The holder stops before the fastest cluster clock could reach the lease's end. *)
Definition Stops (now T stop until : Z) := stop <= now \/ stop - now <= until - T.
(** P4.  A sliding window of length M counts a lease for M after its end. *)
Definition Counts (T until M : Z) := T <? until + M.
(** P4.  A released part counts until its holder could have reused it.  The holder measures the wait
    before it sends the release, so [ready - now] is at most what it reports. *)
Definition Cools (now T ready counts_until : Z) := ready - now <= counts_until - T.
(** P4.  A released part returns its token to a bucket only if its holder could reuse it. *)
Definition Unused (now ready : Z) := ready <= now.
(** P5.  How often a part can be spent after its limit is replaced, and what a sliding successor charges. *)
Definition Uses (ttl period : Z) := 1 + ceil (Z.max 0 ttl) period.
Definition Inherit (ttl period M : Z) := Z.min (Uses ttl period) (ceil M period).

Lemma ceil_covers x y : 0 < y -> x <= ceil x y * y.
Proof. intros P. unfold ceil. pose proof (Z.mul_succ_div_gt (x + y - 1) y P). lia. Qed.

(** P3 follows from R5 to R7: a covered lease that lasts for real time d more satisfies [Stops]. *)
Lemma covered_stops `{Clocks} left until T now d :
  0 < CMin -> Covered left until T -> CMin * d <= left -> Stops now T (now + LMax * d) until.
Proof. destruct clocks. unfold Covered, Stops. intros. assert (LMax * d <= until - T) by nia. lia. Qed.

Fixpoint total {A} (f : A -> Z) (l : list A) : Z :=
  match l with [] => 0 | x :: r => f x + total f r end.

Lemma total_mid {A} (f : A -> Z) l x r : total f (l ++ x :: r) = f x + total f (l ++ r).
Proof. induction l; cbn; lia. Qed.

Lemma total_le {A} (P : A -> Prop) f g l :
  Forall P l -> (forall x, P x -> f x <= g x) -> total f l <= total g l.
Proof. intros F L. induction F as [|x l Px]; cbn; [|specialize (L x Px)]; lia. Qed.

Lemma forall_mid {A} (P : A -> Prop) l x r : Forall P (l ++ x :: r) <-> P x /\ Forall P (l ++ r).
Proof. rewrite !Forall_app, Forall_cons_iff. tauto. Qed.

Ltac comparisons := repeat match goal with |- context [?x <? ?y] => destruct (Z.ltb_spec x y) end.
