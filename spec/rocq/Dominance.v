(** * Merging charges

    Charges.v stores one charge for each lease. An account has a bounded size, so it merges them.
    This is safe because a limit only asks how much can be spent from some instant on, and a merge
    into the later charge never lowers the answer. *)
Require Export Lease.
From Coq Require Export Bool ZifyBool.
Require Charges.

(** A charge has credits whose last spendable instants lie in first..last. It counts as if all of
    them were spent at [last]. Only a return reads [first], to find its lease (Spans.v). *)
Record Charge := charge { first : Z; last : Z; credits : Z }.
Definition point t n := charge t t n.
Definition Nonnegative := Forall (fun c => 0 <= credits c).

Fixpoint total (counts : Charge -> bool) (cs : list Charge) : Z :=
  match cs with
  | [] => 0
  | c :: rest => (if counts c then credits c else 0) + total counts rest
  end.

(** The credits that can be spent at s or later. *)
Definition since s := total (fun c => s <=? last c).

Definition Dominates stored exact := forall s, since s exact <= since s stored.

Definition into_later x y :=
  charge (Z.min (first x) (first y)) (Z.max (last x) (last y)) (credits x + credits y).

(** [merge join i cs] joins the charges i and i + 1. No proof depends on the choice of i. *)
Fixpoint merge (join : Charge -> Charge -> Charge) (i : nat) (cs : list Charge) :=
  match i, cs with
  | O, x :: y :: rest => join x y :: rest
  | S j, x :: rest => x :: merge join j rest
  | _, _ => cs
  end.

(** This tactic splits the goal on each of its conditions. *)
Ltac cases := repeat match goal with |- context [if ?b then _ else _] => destruct b eqn:? end.

Lemma total_le (p q : Charge -> bool) cs : Nonnegative cs ->
  (forall c, p c = true -> q c = true) -> total p cs <= total q cs.
Proof. intros N Sub. induction N as [|c]; cbn; [lia|]. specialize (Sub c). cases; lia. Qed.

Lemma total_app p cs ds : total p (cs ++ ds) = total p cs + total p ds.
Proof. induction cs; cbn; lia. Qed.

(** A merge lowers no total that counts the joined charge whenever it counted one of the two. *)
Lemma total_merge p i cs : Nonnegative cs ->
  (forall x y, p x || p y = true -> p (into_later x y) = true) ->
  total p cs <= total p (merge into_later i cs).
Proof.
  intros N Joined. revert i. induction N as [|x cs Nx N IH]; intros [|i]; cbn; try lia.
  - destruct N as [|y]; cbn; [lia|]. specialize (Joined x y). cases; lia.
  - specialize (IH i). lia.
Qed.

Theorem Merge_dominates i stored exact : Nonnegative stored ->
  Dominates stored exact -> Dominates (merge into_later i stored) exact.
Proof. intros N D s. rewrite (D s). apply total_merge; [easy|]. cbn. lia. Qed.

(** ** Every kind of limit is monotone in this order *)

(** Under limit l, at least n credits are left at t. A limit is any set of bounds on intervals.
    Changed.v defines fixed windows, sliding windows, slots and token buckets in this form. *)
Definition Leaves (l : Charges.Limit) t cs n :=
  forall s amount, s <= t -> l t s amount -> since s cs + n <= amount.

Theorem Left_monotone l t n stored exact :
  Dominates stored exact -> Leaves l t stored n -> Leaves l t exact n.
Proof. intros D L s amount Hs Hl. specialize (L s amount Hs Hl). specialize (D s). lia. Qed.

(** The exact log of a state of Charges.v, whose instant u is the first one after the lease. *)
Definition exact_log (s : Charges.State) :=
  map (fun k => let c := Charges.tab s k in point (Charges.u c - 1) (Charges.n c)) (Charges.reqs s).

(** A grant that fits the merged charges is a grant of Charges.v, so its theorems apply. *)
Theorem Merged_fits l t s stored :
  Dominates stored (exact_log s) -> Leaves l t stored 0 -> Charges.Fits l t s.
Proof.
  intros D L a amount Ha Hl. rewrite <- (Left_monotone _ _ _ _ _ D L a amount Ha Hl).
  unfold Charges.Charged, Charges.from, exact_log, since. clear.
  induction (Charges.reqs s); cbn in *; cases; lia.
Qed.

(** ** Broken rule: merging into the earlier charge *)

Definition into_earlier x y := charge (first x) (last x) (credits x + credits y).

(** A window of 10 starts at 60. All of it is leased until 70, and yet 10 appear to be left. *)
Theorem Merge_into_earlier :
  let window : Charges.Limit := fun _ s amount => s = 60 /\ amount = 10 in
  let exact := [point 50 1; point 70 10] in
  let stored := merge into_earlier 0 exact in
  ~ Dominates stored exact /\ Leaves window 65 stored 10 /\ ~ Leaves window 65 exact 1.
Proof.
  repeat split.
  - intros D. now apply (D 60).
  - now intros s amount _ (-> & ->).
  - intros L. now apply (L 60 10).
Qed.
