(** * Each grant fits the current limit, after any edits

    The proof keeps a boundary w between the leases: those that end after w are in the open
    charges, and the others are in the spent charges. An edit changes no charge, so it preserves
    the invariant trivially. The work is in returns. *)
Require Export Account.
From Coq Require Import Morphisms.

(** With these instances, [rewrite] replaces a term of a sum by a bound on it. *)
#[local] Instance add_monotone : Proper (Z.le ==> Z.le ==> Z.le) Z.add.
Proof. intros a b ? c d ?. lia. Qed.
#[local] Instance sub_monotone : Proper (Z.le ==> eq ==> Z.le) Z.sub.
Proof. intros a b ? c d ?. lia. Qed.

Record Invariant (w : Z) (s : State) : Prop := {
  boundary : w <= now s;
  open_ordered : Ordered w (open s);
  spent_ordered : exists v, Ordered v (spent s);
  leases_nonnegative : Nonnegative (leases s);
  reported_nonnegative : Nonnegative (reported s);
  open_covers a b : w < a <= b -> logged a b (leases s) <= touching a b (open s);
  spent_covers a b : horizon s <= a <= b ->
    logged a (Z.min b w) (leases s) + logged a b (reported s) <= touching a b (spent s) }.

Ltac fields := cbn [now limit open spent horizon leases reported] in *.

Lemma logged_point a b t n cs :
  logged a b (point t n :: cs) = (if (a <=? t) && (t <=? b) then n else 0) + logged a b cs.
Proof. reflexivity. Qed.

Lemma touching_cons a b c cs : touching a b (c :: cs) =
  (if (a <=? last c) && (first c <=? b) then credits c else 0) + touching a b cs.
Proof. reflexivity. Qed.

Lemma record_ordered h x cs : first x <= last x -> 0 <= credits x ->
  (exists v, Ordered v cs) -> exists v, Ordered v (record h x cs).
Proof.
  intros Hx Nx (v & O). unfold record. cases; [eauto|]. exists (Z.min v (first x - 1)).
  apply ordered_add; [apply (ordered_earlier _ _ _ O) | cbn]; lia.
Qed.

Lemma touching_record a b h x cs : h <= a -> 0 <= credits x -> (exists v, Ordered v cs) ->
  touching a b (x :: cs) <= touching a b (record h x cs).
Proof.
  intros Ha Nx (v & N%ordered_nonnegative). unfold record.
  cases; [|rewrite <- touching_add by easy]; unfold touching; cbn; cases; lia.
Qed.

(** ** The exact log after a return *)

Lemma logged_reduce a b n cs : forall i c, c = nth i cs (point 0 0) -> 0 < credits c ->
  logged a b cs = logged a b (point (last c) n :: reduce i n cs).
Proof.
  unfold logged. induction cs as [|d cs IH]; intros [|i] c -> Hc; cbn in *; try (cases; lia).
  rewrite (IH i _ eq_refl Hc). lia.
Qed.

Lemma reduce_nonnegative n cs : Nonnegative cs ->
  forall i, n <= credits (nth i cs (point 0 0)) -> Nonnegative (reduce i n cs).
Proof. induction 1; intros [|i] Hn; constructor; cbn in *; try apply IHForall; auto; lia. Qed.

(** ** Each event preserves the invariant *)

Lemma grant_preserves w s n until : Invariant w s -> Allowed s (Grant n until) ->
  exists w', Invariant w' (step rules s (Grant n until)).
Proof.
  intros [Hw Oo Os Nl Nr Co Cs] ((Hn & _) & Hu). destruct s as [t l op sp h ls rep].
  cbn [step is_open ignore_before rules]. fields. pose proof (ordered_nonnegative _ _ Oo) as No.
  destruct (_ || _) eqn:Open.
  - assert (After : w < until).
    { destruct op as [|c op]; cbn in Open, Oo; [lia|]. clear - Open Oo Hw.
      revert c w Hw Open Oo. induction op as [|d op IH]; cbn; intros c w Hw Open Oo; [lia|].
      destruct (first c <=? until) eqn:?; [lia|]. apply (IH d); cbn in *; intuition lia. }
    exists w. split; fields; auto.
    + apply ordered_add; cbn; [easy|lia].
    + constructor; [cbn; lia|easy].
    + intros a b H. rewrite <- touching_add, logged_point, (Co a b H) by (cbn; auto; lia).
      cbn. lia.
    + intros a b H. rewrite logged_point, <- (Cs a b H). cases; lia.
  - (* No open span has begun, so the boundary can move to the present. *)
    assert (until = t) as -> by lia.
    assert (Ot : Ordered t op) by (destruct op; cbn in *; intuition lia).
    exists t. split; fields; auto using Z.le_refl.
    + apply record_ordered; cbn; auto; lia.
    + constructor; [cbn; lia|easy].
    + intros a b H. rewrite logged_point, <- Co by lia. cases; lia.
    + intros a b H. rewrite <- touching_record, touching_cons, <- Cs by (cbn; auto; lia).
      rewrite logged_point, (logged_split w a (Z.min b t)).
      replace (Z.min (Z.min b t) w) with (Z.min b w) by lia.
      enough (logged (Z.max a (w + 1)) (Z.min b t) ls <= 0)
        by (cbn [point first last credits]; cases; lia).
      destruct (Z_le_gt_dec (Z.max a (w + 1)) (Z.min b t)); [|rewrite logged_empty; lia].
      rewrite Co, (touching_before _ _ _ _ Ot); lia.
Qed.

Lemma expire_preserves w s : Invariant w s -> Allowed s Expire ->
  exists w', Invariant w' (step rules s Expire).
Proof.
  intros [Hw Oo Os Nl Nr Co Cs] Ended. destruct s as [t l [|c op] sp h ls rep]; [easy|].
  cbn [step Allowed ignore_before rules] in *. fields. destruct Oo as (Hc & Nc & Oo).
  exists (last c). split; fields; auto.
  - apply record_ordered; auto; lia.
  - intros a b H. rewrite Co, touching_cons by lia. cases; lia.
  - (* The leases between the two boundaries are all in c. *)
    intros a b H. rewrite <- touching_record, touching_cons, <- Cs by (auto; lia).
    rewrite (logged_split w a (Z.min b (last c))).
    replace (Z.min (Z.min b (last c)) w) with (Z.min b w) by lia.
    destruct (Z_le_gt_dec (Z.max a (w + 1)) (Z.min b (last c))).
    + rewrite (Co (Z.max a (w + 1))), touching_cons, (touching_before _ _ _ _ Oo); cases; lia.
    + rewrite (logged_empty (Z.max a (w + 1))); cases; lia.
Qed.

Lemma return_preserves w s i unused used at_ : Invariant w s ->
  Allowed s (Return i unused used at_) -> Invariant w (step rules s (Return i unused used at_)).
Proof.
  intros [Hw Oo Os Nl Nr Co Cs] (Hun & Hus & Hn & Hat). destruct s as [t l op sp h ls rep].
  cbn [step ignore_before rules]. unfold lease in *. fields.
  set (n := unused + used) in *. set (u := last (nth i ls (point 0 0))) in *.
  assert (Nl' : Nonnegative (reduce i n ls)) by (apply reduce_nonnegative; [easy|lia]).
  assert (Nr' : Nonnegative (point at_ used :: rep)) by now constructor.
  assert (Log : forall a b, logged a b ls = logged a b (point u n :: reduce i n ls))
    by (intros; apply logged_reduce; [easy|lia]).
  setoid_rewrite Log in Co. setoid_rewrite Log in Cs.
  setoid_rewrite logged_point in Co. setoid_rewrite logged_point in Cs.
  clear Log. set (ls' := reduce i n ls) in *. clearbody ls' u.
  assert (Co' : forall a b, w < a <= b -> logged a b ls' <= touching a b op)
    by (intros a b H; rewrite <- Co; cases; lia).
  destruct (existsb (contains u) op) eqn:Found.
  { (* The lease is in an open charge. *)
    pose proof (contains_after _ _ _ Oo Found) as After. split; fields; auto.
    - now apply ordered_take.
    - apply record_ordered; cbn; auto; lia.
    - intros a b H.
      destruct (touching_take a b u n op ltac:(lia) ltac:(lia) w Oo) as [->|(_ & _ & <-)]; [auto|].
      rewrite <- Co, (logged_le a b (Z.min a u) (Z.max b u)); auto; cases; lia.
    - intros a b H. rewrite <- touching_record, touching_cons, <- Cs, logged_point by (auto; lia).
      cbn [point first last credits]. cases; lia. }
  (* No open charge contains the lease, so it ended by w. *)
  assert (Before : u <= w).
  { destruct (Z_le_gt_dec u w); [easy|]. specialize (Co u u ltac:(lia)).
    rewrite (touching_none _ _ Found), <- (logged_le (u + 1) u u u), logged_empty in Co
      by (auto; lia).
    revert Co. cases; lia. }
  destruct (u <? h) eqn:Forgotten; split; fields; auto.
  - intros a b H. rewrite logged_point, <- Cs by easy. cases; lia.
  - destruct Os as (v & O). apply record_ordered; cbn; eauto using ordered_take; lia.
  - intros a b H. destruct Os as (v & O).
    rewrite <- touching_record, touching_cons, logged_point by (eauto using ordered_take; lia).
    cbn [point first last credits].
    destruct (touching_take a b u n sp ltac:(lia) ltac:(lia) v O) as [->|(_ & _ & <-)];
      rewrite <- Cs by lia; [cases; lia|].
    rewrite (logged_le a b (Z.min a u) (Z.max b u) rep),
      (logged_le a (Z.min b w) (Z.min a u) (Z.min (Z.max b u) w)); auto; cases; lia.
Qed.

Lemma step_preserves w s e : Invariant w s -> Allowed s e ->
  exists w', Invariant w' (step rules s e).
Proof.
  intros I A. destruct e; eauto using grant_preserves, expire_preserves, return_preserves;
    exists w; destruct I as [Hw Oo (v & Os) Nl Nr Co Cs], s;
    cbn [step Allowed rules join open_after_edit] in *; fields;
    split; fields; eauto using ordered_merge, ordered_filter; try lia; intros a b H.
  - rewrite <- touching_merge; eauto using ordered_nonnegative.
  - rewrite <- touching_merge; eauto using ordered_nonnegative.
  - rewrite touching_recent; [apply Cs|]; lia.
Qed.

Lemma reachable l es : Valid rules es (new l) -> exists w, Invariant w (run rules es (new l)).
Proof.
  assert (I : exists w, Invariant w (new l)).
  { exists 0. split; cbn; try easy; [now exists 0|constructor..]. }
  revert I. generalize (new l). induction es as [|e es IH]; [easy|].
  intros s (w & I) (A & V). apply IH; eauto using step_preserves.
Qed.

(** ** The theorems *)

(** From any instant that the account remembers, its charges are at least the exact log's. *)
Theorem Dominance l es a : Valid rules es (new l) -> let s := run rules es (new l) in
  horizon s <= a -> since a (exact s) <= since a (open s) + since a (spent s).
Proof.
  intros (w & [_ Oo (v & Os) _ _ Co Cs])%reachable s Ha. fold s in Oo, Os, Co, Cs.
  destruct (logged_since a (exact s)) as (b & All).
  set (d := Z.max b (Z.max a (w + 1))). rewrite <- (All d) by lia.
  assert (E : logged a d (exact s) = logged a d (leases s) + logged a d (reported s))
    by apply total_app.
  rewrite E, (logged_split w a d (leases s)).
  specialize (Cs a d ltac:(lia)). specialize (Co (Z.max a (w + 1)) d ltac:(lia)).
  enough (touching (Z.max a (w + 1)) d (open s) <= since a (open s) /\
          touching a d (spent s) <= since a (spent s)) by lia.
  split; (apply total_le; [eauto using ordered_nonnegative|lia]).
Qed.

Lemma valid_app r es ds : forall s,
  Valid r (es ++ ds) s -> Valid r es s /\ Valid r ds (run r es s).
Proof. induction es as [|e es IH]; cbn; [easy|]. intros s (A & V%IH). easy. Qed.

(** After any grants, returns, merges and edits, each grant fits the current limit. *)
Theorem Every_grant_fits : Safe rules.
Proof.
  intros l es n until. cbn zeta. intros (V & ((Hn & Fits) & _) & _)%valid_app.
  unfold run. rewrite fold_left_app. cbn [fold_left].
  change (fold_left (step rules)) with (run rules).
  pose proof (fun a => Dominance l es a V) as D. cbn zeta in D.
  destruct (reachable l es V) as (w & [_ Oo (v & Os) _ _ _ _]).
  destruct (run rules es (new l)) as [t k op sp h ls rep]. unfold Left, exact in *. fields.
  set (a := Z.max h (start k t)). specialize (D a ltac:(lia)).
  assert (since a op <= total (fun _ => true) op /\ since a sp <= since (start k t) sp)
    by (split; (apply total_le; [eauto using ordered_nonnegative|lia])).
  unfold Within_limit, exact, since in *. cbn [step]. cases; cbn; fold a; cases; lia.
Qed.
