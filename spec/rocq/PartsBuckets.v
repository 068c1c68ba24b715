(** * Parts of a token bucket

    A credit is U tokens, so that rates are whole numbers.  B and R are the largest burst and refill rate
    since the run began, or what the inherited leases took at its beginning if that is more.  Every step
    of a bucket with smaller settings is a step here, so the settings may change at any time.

    A lease counts only until its end.  The code counts parts for up to one more period (P4), which a
    bucket's own bound does not need, because only unused parts return a token. *)
Require Import PartsRules.

(** A part has a period and takes [rate] from the refill.  An ordinary credit has rate 0. *)
Record Part := part { period : Z; rate : Z; until : Z; stop : Z; ready : Z; spent : bool }.
Record State := state { now : Z; T : Z; parts : list Part; tokens : Z; admitted : Z }.

Section Bucket.
Context (U B R : Z) (PU : 0 < U).

Definition held (T : Z) (p : Part) := if T <? until p then U else 0.
Definition drain (T : Z) (p : Part) := if T <? until p then rate p else 0.
Definition Valid (t T : Z) (p : Part) := 0 <= rate p /\ Stops t T (stop p) (until p).

(** The steps of one lease, with how many tokens they spend. *)
Inductive Act (t T : Z) : Part -> Part -> Z -> Prop :=
| Use P v u s r r' : r <= t < s -> U <= v * P -> Reuse t P <= r' ->
    Act t T (part P v u s r false) (part P v u s r' false) U
| Spend P v u s r : r <= t < s ->                  (* an ordinary credit *)
    Act t T (part P v u s r false) (part P v u s r true) U
| Stop P v u s r x s' : s' <= s ->
    Act t T (part P v u s r x) (part P v u s' r x) 0
| Extend P v u s r x u' s' : T < u <= u' -> Stops t T s' u' ->
    Act t T (part P v u s r x) (part P v u' s' r x) 0
| Release P v u s r x u' : s <= t -> u' <= u ->    (* also a report of early spending *)
    Act t T (part P v u s r x) (part P v u' s r x) 0.

Inductive Next : State -> State -> Prop :=
| Tick t T ps k n d c k' : 0 <= c <= d ->
    0 <= k' <= k + Refill R (total (drain T) ps) * c -> k' <= Capacity B (total (held T) ps) ->
    Next (state t T ps k n) (state (t + d) (T + c) ps k' n)
| Grant t T ps k n p : Valid t T p -> Fits U k -> Rate_fits (total (drain T) (p :: ps)) R ->
    Next (state t T ps k n) (state t T (p :: ps) (k - U) n)
| Return t T l r k n p : rate p = 0 -> spent p = false -> stop p <= t -> T < until p ->
    Next (state t T (l ++ p :: r) k n) (state t T (l ++ r) (k + U) n)
| Refund t T l r k n p : Unused t (ready p) -> spent p = false -> stop p <= t -> T < until p ->
    Next (state t T (l ++ p :: r) k n) (state t T (l ++ r) (k + U) n)
| Step t T l r k n p q x : Act t T p q x ->
    Next (state t T (l ++ p :: r) k n) (state t T (l ++ q :: r) k (n + x)).

Inductive Run (s : State) : State -> Prop :=
| Here : Run s s
| More s1 s2 : Run s s1 -> Next s1 s2 -> Run s s2.

(** P5.  A bucket begins with at most the tokens that the inherited leases leave. *)
Definition Sound (s : State) :=
  Forall (Valid (now s) (T s)) (parts s) /\ 0 <= tokens s /\
  tokens s + total (held (T s)) (parts s) <= B /\ total (drain (T s)) (parts s) <= R.

(** The argument: each part is a bucket of one credit, which refills at its own rate in real time. *)
Definition level (t T : Z) (p : Part) :=
  if T <? until p then if spent p then 0 else Z.max 0 (U - rate p * Z.max 0 (ready p - t)) else 0.
Definition potential (s : State) :=
  admitted s + tokens s + total (level (now s) (T s)) (parts s) - R * now s.

Lemma level_held t T p : Valid t T p -> 0 <= level t T p <= held T p.
Proof.
  intros (V & _). assert (0 <= rate p * Z.max 0 (ready p - t)) by nia.
  unfold level, held. destruct (spent p); comparisons; lia.
Qed.

Lemma levels_held t T ps : Forall (Valid t T) ps -> 0 <= total (level t T) ps <= total (held T) ps.
Proof. induction 1 as [|p ps V%level_held]; cbn; lia. Qed.

Lemma levels_tick t T d c ps : 0 <= c <= d -> Forall (Valid t T) ps ->
  total (level (t + d) (T + c)) ps <= total (level t T) ps + total (drain T) ps * d.
Proof.
  intros D. induction 1 as [|p ps (V & _) _ IH]; cbn; [lia|].
  enough (level (t + d) (T + c) p <= level t T p + drain T p * d) by lia.
  assert (rate p * Z.max 0 (ready p - t) <= rate p * (Z.max 0 (ready p - (t + d)) + d))
    by (apply Z.mul_le_mono_nonneg_l; lia).
  assert (0 <= rate p * d) by (apply Z.mul_nonneg_nonneg; lia).
  unfold level, drain. destruct (spent p); comparisons; lia.
Qed.

Lemma act t T p q x : Act t T p q x -> Valid t T p ->
  Valid t T q /\ held T q <= held T p /\ drain T q <= drain T p /\ x + level t T q <= level t T p.
Proof.
  unfold Valid, held, drain, level. intros A V. destruct A; unfold Stops, Reuse in *; cbn in *.
  1: assert (v * P <= v * Z.max 0 (r' - t)) by (apply Z.mul_le_mono_nonneg_l; lia).
  1-2: replace (Z.max 0 (r - t)) with 0 by lia.
  3-5: destruct x.
  all: comparisons; lia.
Qed.

Lemma next s s' : Next s s' -> Sound s -> Sound s' /\ potential s' <= potential s.
Proof.
  unfold Sound, potential. intros N (F & K & HB & HR).
  destruct N as [t T ps k n d c k' D X C|t T ps k n p V G GR|t T l r k n p E X S L|
                 t T l r k n p E X S L|t T l r k n p q x A];
    unfold Unused, Refill, Capacity, Fits, Rate_fits in *; cbn in *.
  - pose proof (levels_tick t T d c ps D F).
    assert (total (held (T + c)) ps <= total (held T) ps /\
            total (drain (T + c)) ps <= total (drain T) ps).
    { split; apply (total_le _ _ _ _ F); intros p (V & _); unfold held, drain; comparisons; lia. }
    assert (0 <= (R - total (drain T) ps) * (d - c)) by (apply Z.mul_nonneg_nonneg; lia).
    split; [split|]; [|lia..]. revert F. apply Forall_impl. unfold Valid, Stops. lia.
  - pose proof (level_held _ _ _ V). assert (held T p <= U) by (unfold held; comparisons; lia).
    split; [split|]; [now constructor|lia..].
  - apply forall_mid in F as (_ & F). rewrite !total_mid in *.
    assert (held T p = U /\ drain T p = 0 /\ level t T p = U).
    { unfold held, drain, level. rewrite E, X. comparisons; lia. }
    split; [split|]; [easy|lia..].
  - apply forall_mid in F as ((V & _) & F). rewrite !total_mid in *.
    assert (held T p = U /\ 0 <= drain T p /\ level t T p = U).
    { unfold held, drain, level. rewrite X. replace (Z.max 0 (ready p - t)) with 0 by lia.
      comparisons; lia. }
    split; [split|]; [easy|lia..].
  - apply forall_mid in F as (V & F). rewrite forall_mid. rewrite !total_mid in *.
    destruct (act _ _ _ _ _ A V) as (V' & ?). split; [split|]; [easy|lia..].
Qed.

Lemma run s s' : Run s s' -> Sound s -> Sound s' /\ potential s' <= potential s.
Proof.
  intros Ru S. induction Ru as [|s1 s2 _ (S1 & ?) N]; [easy|].
  destruct (next _ _ N S1). split; [easy|lia].
Qed.

(** THEOREM.  In any real interval, parts and credits together spend at most the burst plus the refill. *)
Theorem Any_interval s0 s1 s2 : Sound s0 -> Run s0 s1 -> Run s1 s2 ->
  admitted s2 - admitted s1 <= B + R * (now s2 - now s1).
Proof.
  intros S0 R1 R2. destruct (run _ _ R1 S0) as (S1 & _). destruct (run _ _ R2 S1) as (S2 & L).
  destruct S1 as (F1%levels_held & ?), S2 as (F2%levels_held & ?). unfold potential in L. lia.
Qed.
End Bucket.
