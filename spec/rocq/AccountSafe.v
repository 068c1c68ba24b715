(** * Each grant fits the current limit, after any edits

    The stored charges dominate the exact log from every instant that the account has not forgotten.
    An edit changes no charge, so it preserves this trivially. A return preserves it if the account
    has not forgotten its lease, which the memory ensures. *)
Require Export Account.

Record Invariant (s : State) : Prop := {
  times : 0 <= forgotten s <= now s /\ reach (limit s) <= memory s;
  ascending : Ascending 0 (charges s);
  leases_nonnegative : Nonnegative (leases s);
  reported_nonnegative : Nonnegative (reported s);
  dominates t : forgotten s <= t -> exact t s <= after t (charges s);
  remembers i : Returnable s i ->
    nth i (reaches s) 0 <= memory s /\ forgotten s < ends (get i (leases s)) }.

Ltac fields := unfold Returnable, exact, horizon in *;
  cbn [now limit charges memory forgotten leases reaches reported] in *.

(** ** Reducing one charge *)

Lemma after_reduce t n cs : forall i, 0 <= n <= credits (get i cs) ->
  after t (reduce i n cs) = after t cs - (if t <? ends (get i cs) then n else 0).
Proof.
  unfold get. induction cs as [|c cs IH]; intros [|i] Hn; cbn in *; try rewrite IH; cases; lia.
Qed.

Lemma get_reduce n cs : 0 <= n -> forall i j,
  ends (get j (reduce i n cs)) = ends (get j cs) /\
  credits (get j (reduce i n cs)) <= credits (get j cs).
Proof. unfold get. intros Hn. induction cs; intros [|i] [|j]; cbn; auto; lia. Qed.

Lemma get_nonnegative cs : Nonnegative cs -> forall i, 0 <= credits (get i cs).
Proof. unfold get. induction 1; intros [|i]; cbn; auto; lia. Qed.

Lemma reduce_nonnegative n cs : Nonnegative cs ->
  forall i, n <= credits (get i cs) -> Nonnegative (reduce i n cs).
Proof. induction 1; intros [|i] Hn; constructor; cbn in *; try apply IHForall; auto; lia. Qed.

Lemma ascending_reduce cs : forall w i,
  Ascending w cs -> Ascending w (reduce i (credits (get i cs)) cs).
Proof. unfold get. induction cs; intros w [|i]; cbn; intuition auto with zarith. Qed.

(** ** Each event preserves the invariant *)

(** A return finds all the credits of its lease. *)
Lemma lease_is_stored s i : Invariant s -> Returnable s i ->
  let c := get i (leases s) in credits c <= after (ends c - 1) (charges s).
Proof.
  intros [_ _ Nl Nr D R] Hi c. specialize (R i Hi). specialize (D (ends c - 1)).
  pose proof (after_reduce (ends c - 1) (credits c) (leases s) i) as E. fields. fold c in R, E, Hi.
  pose proof (after_le _ (ends c - 1) _ (reduce_nonnegative _ _ Nl i (Z.le_refl _)) (Z.le_refl _)).
  pose proof (after_le _ (ends c - 1) _ Nr (Z.le_refl _)). subst c. revert E. cases; lia.
Qed.

Lemma after_empty t cs : forallb (fun c => credits c =? 0) cs = true -> after t cs = 0.
Proof. induction cs; cbn; cases; lia. Qed.

Lemma grant_preserves s n until d : Invariant s -> Allowed s (Grant n until d) ->
  Invariant (step rules s (Grant n until d)).
Proof.
  intros I ((Hn & _) & Hu & Hd). pose proof (fun i => lease_is_stored s i I) as Stored.
  destruct I as [T A Nl Nr D R], s as [t l cs m f ls rs rep]. cbn [step]. split; fields; auto.
  - cases; lia.
  - apply ascending_add; cbn; auto; lia.
  - constructor; [cbn; lia|easy].
  - intros a Ha. specialize (D a Ha). rewrite after_add. cbn. cases; lia.
  - (* An empty account has no lease that can be returned, so it may shorten its memory. *)
    unfold get in *. intros [|i]; cbn; [cases; lia|]. intros Hi. cases; [|auto].
    specialize (Stored i Hi). cbn zeta in Stored. rewrite after_empty in Stored by easy. lia.
Qed.

Lemma return_preserves s i unused used before d : Invariant s ->
  Allowed s (Return i unused used before d) ->
  Invariant (step rules s (Return i unused used before d)).
Proof.
  intros I (Hi & Hn). pose proof (lease_is_stored s i I Hi) as Stored. cbn zeta in Stored.
  destruct I as [T A Nl Nr D R], s as [t l cs m f ls rs rep]. cbn [step refund rules]. fields.
  rewrite Z.min_l by lia. set (n := unused + used) in *. set (u := ends (get i ls)) in *.
  assert (Nl' : Nonnegative (reduce i n ls)) by (apply reduce_nonnegative; [easy|lia]).
  split; fields; auto.
  - apply ascending_add; cbn; auto using ascending_take; lia.
  - constructor; [cbn; lia|easy].
  - (* The charges dominate at a, and at b, where the exact log still had the returned credits. *)
    intros a Ha. destruct (R i Hi) as (_ & Known). fold u in Known. rewrite after_add.
    pose proof (after_take a u cs n 0 ltac:(lia) A) as Taken. set (b := Z.min a (u - 1)) in *.
    pose proof (D a Ha). pose proof (D b ltac:(lia)).
    pose proof (after_le b a _ Nr ltac:(lia)). pose proof (after_le b a _ Nl' ltac:(lia)) as Later.
    revert Later. rewrite !after_reduce by lia. fold u. cbn. cases; lia.
  - intros j. specialize (R j). pose proof (get_reduce n ls ltac:(lia) i j). lia.
Qed.

Lemma step_preserves s e : Invariant s -> Allowed s e -> Invariant (step rules s e).
Proof.
  intros I H. destruct e as [t'|l'| | |i|i]; auto using grant_preserves, return_preserves;
    destruct I as [T A Nl Nr D R], s as [t l cs m f ls rs rep];
    cbn [step Allowed rules join charges_after_edit memory_after_edit] in *;
    split; fields; auto using ascending_merge, ascending_reduce; try lia;
    try (intros j; specialize (R j); lia); intros a Ha; rewrite D by lia.
  - now apply (after_merge _ _ 0).
  - pose proof (get_nonnegative _ (ascending_nonnegative _ _ A) i).
    rewrite after_reduce; cases; lia.
Qed.

Lemma run_preserves es ds : forall s, Invariant s -> Valid rules (es ++ ds) s ->
  Invariant (run rules es s) /\ Valid rules ds (run rules es s).
Proof.
  induction es as [|e es IH]; [easy|]. intros s I (A & V). apply IH; auto using step_preserves.
Qed.

Lemma new_invariant l : Invariant (new l).
Proof. split; try (now constructor); try easy. intros [|i] (H & _); now cbn in H. Qed.

(** ** The theorems *)

(** From any instant that the account remembers, its charges are at least the exact log's. *)
Theorem Dominance l es t : Valid rules es (new l) -> let s := run rules es (new l) in
  forgotten s <= t -> exact t s <= after t (charges s).
Proof.
  intros V. apply dominates, (run_preserves es []); [apply new_invariant | now rewrite app_nil_r].
Qed.

(** After any grants, returns, merges and edits, each grant fits the current limit. *)
Theorem Every_grant_fits : Safe rules.
Proof.
  intros l es n until d. cbn zeta.
  intros ([_ A _ _ D _] & ((Hn & Fits) & _) & _)%run_preserves; [|apply new_invariant].
  unfold run in *. rewrite fold_left_app.
  destruct (fold_left _ es _) as [t k cs m f ls rs rep]. unfold Within_limit, Left in *.
  cbn [fold_left step]. fields. set (a := Z.max f (start k t)). specialize (D a ltac:(lia)).
  pose proof (after_le (start k t) a cs (ascending_nonnegative _ _ A) ltac:(lia)).
  cbn. cases; lia.
Qed.
