(** * Merging charges, and taking credits from them

    Charges.v stores one charge for each lease. An account has a bounded size, so it merges them.
    This is safe because a limit only asks how much can be spent from some instant on, and a merge
    into the later charge never lowers the answer. The operations are those of
    fsm/internal/account/charges.go, except that empty charges stay in the list. *)
Require Export Lease.
From Coq Require Export Bool ZifyBool.
Require Charges.

(** A charge has credits that cannot be spent from [ends] on. *)
Record Charge := charge { ends : Z; credits : Z }.
Definition Nonnegative := Forall (fun c => 0 <= credits c).

(** No charge is negative, and the ends ascend from w on. *)
Fixpoint Ascending (w : Z) (cs : list Charge) : Prop :=
  match cs with
  | [] => True
  | c :: rest => w <= ends c /\ 0 <= credits c /\ Ascending (ends c) rest
  end.

(** The credits that can be spent at s or later. *)
Fixpoint after (s : Z) (cs : list Charge) : Z :=
  match cs with
  | [] => 0
  | c :: rest => (if s <? ends c then credits c else 0) + after s rest
  end.

Fixpoint add (x : Charge) (cs : list Charge) :=
  match cs with
  | [] => [x]
  | c :: rest => if ends c <? ends x then c :: add x rest else x :: cs
  end.

(** [take t n cs] removes up to n credits from the earliest charges that end at t or later. *)
Fixpoint take (t n : Z) (cs : list Charge) :=
  match cs with
  | [] => []
  | c :: rest =>
      let part := if t <=? ends c then Z.min n (credits c) else 0 in
      charge (ends c) (credits c - part) :: take t (n - part) rest
  end.

Definition into_later x y := charge (ends y) (credits x + credits y).

(** [merge join i cs] joins the charges i and i + 1. No proof depends on the choice of i. *)
Fixpoint merge (join : Charge -> Charge -> Charge) (i : nat) (cs : list Charge) :=
  match i, cs with
  | O, x :: y :: rest => join x y :: rest
  | S j, x :: rest => x :: merge join j rest
  | _, _ => cs
  end.

(** This tactic splits the goal on each of its conditions. *)
Ltac cases := repeat match goal with |- context [if ?b then _ else _] => destruct b eqn:? end.

(** ** The operations keep the order *)

Lemma ascending_nonnegative cs : forall w, Ascending w cs -> Nonnegative cs.
Proof. induction cs as [|c cs IH]; constructor; cbn in *; [easy | now apply (IH (ends c))]. Qed.

Lemma ascending_add x cs : 0 <= credits x ->
  forall w, w <= ends x -> Ascending w cs -> Ascending w (add x cs).
Proof.
  intros Nx. induction cs as [|c cs IH]; cbn; [easy|]. intros w Hx (Hc & Nc & A).
  cases; cbn; repeat split; try apply IH; auto; lia.
Qed.

Lemma ascending_take t cs : forall n w, Ascending w cs -> Ascending w (take t n cs).
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros n w (Hc & Nc & A).
  repeat split; auto. cases; lia.
Qed.

Lemma ascending_merge cs : forall w i, Ascending w cs -> Ascending w (merge into_later i cs).
Proof.
  induction cs as [|x cs IH]; intros w [|i]; cbn; try tauto; [|intuition].
  destruct cs; cbn; intuition lia.
Qed.

(** ** What the operations do to the credits after an instant *)

Lemma after_le s t cs : Nonnegative cs -> s <= t -> 0 <= after t cs <= after s cs.
Proof. intros N L. induction N; cbn; cases; lia. Qed.

Lemma after_all s t cs : forall w, Ascending w cs -> s < w -> t < w -> after s cs = after t cs.
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros w (Hc & _ & A) Hs Ht.
  rewrite (IH _ A); cases; lia.
Qed.

Lemma after_add s x cs : after s (add x cs) = after s (x :: cs).
Proof. induction cs as [|c cs IH]; cbn in *; [easy|]. destruct (ends c <? ends x); cbn; lia. Qed.

Lemma after_merge s cs : forall w i, Ascending w cs ->
  after s cs <= after s (merge into_later i cs).
Proof.
  induction cs as [|x cs IH]; intros w [|i]; cbn; try lia; intros (_ & Nx & A).
  - destruct cs; cbn in *; cases; lia.
  - specialize (IH _ i A). lia.
Qed.

(** A return may take credits that end after s, although its lease ends at t <= s. It does so only
    when it has emptied the charges from t to s, so all that remains from t on ends after s. *)
Lemma after_take s t cs : forall n w, 0 <= n -> Ascending w cs ->
  Z.min (after s cs) (after (Z.min s (t - 1)) cs - n) <= after s (take t n cs).
Proof.
  induction cs as [|c cs IH]; cbn; [lia|]. intros n w Hn (_ & Nc & A).
  pose proof (after_all s (Z.min s (t - 1)) _ _ A) as All.
  pose proof (after_le _ _ cs (ascending_nonnegative _ _ A) (Z.le_min_l s (t - 1))) as Later.
  destruct (t <=? ends c) eqn:?;
    [specialize (IH (n - Z.min n (credits c)) (ends c)) | specialize (IH (n - 0) (ends c))];
    specialize (IH ltac:(lia) A); cases; lia.
Qed.

(** ** Every kind of limit grants less if charges are larger or later *)

Definition Dominates stored exact := forall s, after s exact <= after s stored.

Theorem Merge_dominates i w stored exact : Ascending w stored ->
  Dominates stored exact -> Dominates (merge into_later i stored) exact.
Proof. intros A D s. rewrite (D s). now apply (after_merge _ _ w). Qed.

(** Under limit l, at least n credits are left at t. A limit is any set of bounds on intervals.
    Changed.v defines fixed windows, sliding windows, slots and token buckets in this form. *)
Definition Leaves (l : Charges.Limit) t cs n :=
  forall s amount, s <= t -> l t s amount -> after s cs + n <= amount.

Theorem Left_monotone l t n stored exact :
  Dominates stored exact -> Leaves l t stored n -> Leaves l t exact n.
Proof. intros D L s amount Hs Hl. specialize (L s amount Hs Hl). specialize (D s). lia. Qed.

(** The exact log of a state of Charges.v. *)
Definition exact_log (s : Charges.State) :=
  map (fun k => let c := Charges.tab s k in charge (Charges.u c) (Charges.n c)) (Charges.reqs s).

(** A grant that fits the merged charges is a grant of Charges.v, so its theorems apply. *)
Theorem Merged_fits l t s stored :
  Dominates stored (exact_log s) -> Leaves l t stored 0 -> Charges.Fits l t s.
Proof.
  intros D L a amount Ha Hl. rewrite <- (Left_monotone _ _ _ _ _ D L a amount Ha Hl).
  unfold Charges.Charged, Charges.from, exact_log. clear.
  induction (Charges.reqs s); cbn in *; cases; lia.
Qed.
