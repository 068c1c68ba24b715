(** * Parts of a sliding window

    A sliding limit of length M comes into force, and inherits the parts of any earlier limits.  Its amount
    may change at any time.  An ordinary credit is a part whose holder spends it at most once.
    The model observes an arbitrary real interval [a, a + M). *)
Require Import PartsRules.

Record Part := part {
  period : Z;
  until  : Z;          (* the lease's end in cluster time *)
  weight : Z;          (* what it is charged *)
  final  : bool;       (* it cannot be extended *)
  stop   : Z;          (* when the holder stops using it *)
  ready  : Z;          (* when the holder may use it again *)
  uses   : Z;          (* uses since the limit came into force *)
  last   : Z;          (* cluster time of the last of them *)
  seen   : Z }.        (* uses since a.  No step depends on it *)

(** [bound] is the amount at the last grant.  Before the first grant, it is the inherited charge. *)
Record State := state { now : Z; T : Z; parts : list Part; bound : Z }.

Section Sliding.
Context (M a : Z) (PM : 0 < M).

Definition charge (T : Z) (p : Part) := if Counts T (until p) M then weight p else 0.

(** The steps of one part, at real time t and cluster time T. *)
Inductive Act (t T : Z) : Part -> Part -> Prop :=
| Use P u w f s r n l x r' : r <= t < s -> Reuse t P <= r' ->
    Act t T (part P u w f s r n l x) (part P u w f s r' (n + 1) T (if t <? a then x else x + 1))
| Stop P u w f s r n l x s' : s' <= s ->           (* the holder gives it up, or crashes *)
    Act t T (part P u w f s r n l x) (part P u w f s' r n l x)
| Extend P u w s r n l x u' s' : T < u <= u' -> Stops t T s' u' ->
    Act t T (part P u w false s r n l x) (part P u' w false s' r n l x)
| Release P u w f s r n l x u' :                   (* at T + 1, or at any time after its last use *)
    s <= t -> u' <= u -> T < u' \/ l < u' ->
    Act t T (part P u w f s r n l x) (part P u' w true s r n l x)
| Cooldown P u w f s r n l x u' :                  (* with the holder's report, even if T has stalled *)
    s <= t -> u' <= u -> M <= P -> Cools t T r (u' + M) ->
    Act t T (part P u w f s r n l x) (part P u' w true s r n l x)
| Report P u w f s r n l x w' :                    (* of what was spent; 0 returns a credit *)
    s <= t -> n <= w' <= w ->
    Act t T (part P u w f s r n l x) (part P u w' true s r n l x).

Inductive Next : State -> State -> Prop :=
| Tick t T ps b d c : 0 <= c <= d ->
    Next (state t T ps b) (state (t + d) (T + c) ps b)
| Grant t T ps b amount P u s : let p := part P u 1 false s t 0 T 0 in
    M <= P -> Stops t T s u -> Fits (total (charge T) (p :: ps)) amount ->
    Next (state t T ps b) (state t T (p :: ps) amount)
| Step t T l r b p q : Act t T p q ->
    Next (state t T (l ++ p :: r) b) (state t T (l ++ q :: r) b).

Definition Inherited (t T : Z) (p : Part) :=
  0 < period p /\ Stops t T (stop p) (until p) /\ final p = true /\ uses p = 0 /\ seen p = 0 /\
  Inherit (until p - T) (period p) M <= weight p.

Inductive Reachable : State -> Prop :=
| Begin t T ps : Forall (Inherited t T) ps -> Reachable (state t T ps (total (charge T) ps))
| More s s' : Reachable s -> Next s s' -> Reachable s'.

(** The part can never be used more than w times in all. *)
Definition At_most (w t : Z) (p : Part) :=
  final p = true /\ uses p <= w /\ stop p - Z.max t (ready p) <= (w - uses p) * period p.

Lemma at_most_act w t T p q : 0 < period p -> Act t T p q -> At_most w t p -> At_most w t q.
Proof.
  unfold At_most. intros Pp A (F & N & L). destruct A; unfold Reuse in *; cbn in *; try easy.
  - assert (n < w) by nia. split; [easy|lia].
  - split; [easy|lia].
Qed.

Lemma at_most_uses w t T p : 0 < period p -> Stops t T (stop p) (until p) -> final p = true ->
  uses p = 0 -> Uses (until p - T) (period p) <= w -> At_most w t p.
Proof.
  unfold At_most, Uses, Stops. intros P S F -> L.
  pose proof (ceil_covers (Z.max 0 (until p - T)) _ P).
  assert (Z.max 0 (until p - T) <= w * period p) by nia. split; [easy|]. split; [nia|lia].
Qed.

Definition Valid (t T : Z) (p : Part) :=
  0 < period p /\ Stops t T (stop p) (until p) /\ 0 <= seen p <= uses p /\
  (0 < seen p -> (last p < until p \/ stop p <= t /\ T - until p <= t - a) /\
                 0 <= T - last p <= t - a /\
                 a + seen p * period p <= ready p /\ a + (seen p - 1) * period p <= t) /\
  (M <= weight p * period p \/ At_most (weight p) t p).

Lemma weight_pos t T p : Valid t T p -> 0 <= weight p.
Proof. intros (P & _ & N & _ & [W|(_ & W & _)]); nia. Qed.

Lemma valid_act t T p q : Act t T p q -> Valid t T p -> Valid t T q.
Proof.
  intros A (Pp & S & N & I & W). pose proof (at_most_act (weight p) t T p q Pp A) as K.
  destruct A; unfold Valid, Stops, Reuse, Cools in *; cbn in *.
  5: assert (0 < x -> P <= x * P) by (clear - Pp; nia).
  2-5: do 4 (split; [clear W K; lia|]); tauto.
  - assert (x = 0 -> x * P = 0) by (intros ->; lia).
    do 4 (split; [clear W K; comparisons; lia|]). tauto.
  - clear W K. do 4 (split; [lia|]). right. split; [easy|]. cbn.
    assert (0 <= (w' - n) * P) by (apply Z.mul_nonneg_nonneg; lia). lia.
Qed.

Lemma invariant s : Reachable s ->
  Forall (Valid (now s) (T s)) (parts s) /\ total (charge (T s)) (parts s) <= bound s.
Proof.
  induction 1 as [t T ps F|s s' _ (F & B) N].
  - split; [|cbn; lia]. revert F. apply Forall_impl. intros p (P & S & F & U & X & W). cbn.
    do 2 (split; [easy|]). do 2 (split; [lia|]). apply Z.min_le in W as [W|W].
    + right. now apply (at_most_uses _ t T).
    + left. pose proof (ceil_covers M _ P). nia.
  - destruct N as [t T ps b d c D|t T ps b m P u s p LP S G|t T l r b p q A]; cbn in *.
    + split.
      * revert F. apply Forall_impl. unfold Valid, At_most, Stops. intros p (? & ? & ? & ? & W).
        do 4 (split; [lia|]). destruct W as [W|(? & ?)]; [now left|right; split; [easy|lia]].
      * etransitivity; [|exact B]. apply (total_le _ _ _ _ F). intros p V%weight_pos.
        unfold charge, Counts. comparisons; lia.
    + split; [|exact G]. constructor; [|easy]. unfold Valid. cbn. split; [lia|]. split; [easy|]. lia.
    + apply forall_mid in F as (V & F). rewrite forall_mid, total_mid in *.
      split; [eauto using valid_act|]. enough (charge T q <= charge T p) by lia.
      apply weight_pos in V. destruct A; unfold charge, Counts; cbn in *; comparisons; lia.
Qed.

(** THEOREM.  The charges cover what parts and credits, inherited or not, have admitted in the interval.
    So the amount at the last grant bounds it. *)
Theorem In_any_period s : Reachable s -> now s < a + M ->
  total seen (parts s) <= total (charge (T s)) (parts s) <= bound s.
Proof.
  intros (F & B)%invariant L. split; [|easy]. apply (total_le _ _ _ _ F). intros p V.
  pose proof (weight_pos _ _ _ V). destruct V as (P & _ & N & I & W).
  unfold charge, Counts. comparisons; [|lia]. destruct W as [W|(_ & W & _)]; [|lia].
  destruct (Z_lt_le_dec 0 (seen p)) as [X|X]; [specialize (I X); nia|lia].
Qed.

(** [Later t p t' q]: steps lead from p at real time t to q at t', whatever the cluster clock does. *)
Inductive Later (t : Z) (p : Part) : Z -> Part -> Prop :=
| Same : Later t p t p
| Wait t1 t2 q : Later t p t1 q -> t1 <= t2 -> Later t p t2 q
| Acts t1 T q q' : Later t p t1 q -> Act t1 T q q' -> Later t p t1 q'.

(** THEOREM.  A part of a replaced limit is used at most [Uses] more times.  A fixed window or a
    concurrency limit can therefore count it as an ordinary lease of that size. *)
Theorem After_an_edit t T p t' q : 0 < period p -> Stops t T (stop p) (until p) -> final p = true ->
  uses p = 0 -> Later t p t' q -> uses q <= Uses (until p - T) (period p).
Proof.
  intros P S F U L.
  enough (0 < period q /\ At_most (Uses (until p - T) (period p)) t' q) as (_ & _ & ? & _) by easy.
  induction L as [|t1 t2 q _ (? & ? & ?) D|t1 T1 q q' _ (Pq & K) A].
  - split; [easy|]. now apply (at_most_uses _ t T).
  - do 2 (split; [easy|]). lia.
  - split; [now destruct A|]. now apply (at_most_act _ t1 T1 q).
Qed.
End Sliding.

(** The model is not empty: while the cluster clock stalls, a part is reused and attains the bound. *)
Example A_run : Reachable 10 10 (state 10 0 [part 10 30 1 false 30 20 2 0 1] 1).
Proof.
  eapply More; [|apply (Step _ _ 10 0 [] []), (Use 10 10 10 0 10 30 1 false 30 10 1 0 0); easy].
  eapply More; [|apply (Tick _ _ 0 0 _ _ 10 0); easy].
  eapply More; [|apply (Step _ _ 0 0 [] []), (Use 10 10 0 0 10 30 1 false 30 0 0 0 0); easy].
  eapply More; [apply (Begin _ _ 0 0 []); constructor|]. apply Grant; [easy|now right|easy].
Qed.
