(** * A token bucket's bound across edits

    Call the usage that the bound has not refilled yet the excess. The proof follows one gauge, the
    witness, which limits grants and has counted at least the excess. An edit to a smaller bucket
    keeps the witness. Any other edit makes the new gauge the witness, since it inherits the
    usage. *)
Require Export Gauges.

(** The last condition says that the cap in [count] never discards any of the excess. *)
Definition Witness p excess s g :=
  burst (limit s) <= burst (of g) <= burst p /\ rate (of g) <= rate p /\
  excess <= level g /\ excess + open s <= burst (of g).

Definition Invariant p excess s :=
  Well_formed s /\ burst (limit s) <= burst p /\ rate (limit s) <= rate p /\
  exists g, In g (gauges s) /\ Witness p excess s g.

Lemma inherited_nonnegative b gs : 0 <= inherited b gs.
Proof. induction gs; cbn; cases; lia. Qed.

Lemma inherited_level b g gs : In g gs -> burst (of g) <= burst b -> level g <= inherited b gs.
Proof. induction gs as [|x gs IH]; cbn; [easy|]. intros [->|H] L; cases; intuition lia. Qed.

Lemma well_formed_step s e : Well_formed s -> Allowed s e -> Well_formed (step rule s e).
Proof.
  intros ((own & Hin & Own) & N & Rest) A. destruct s as [t l gs h u a].
  destruct e as [d|b|n|n|n|x y|g rest|x y rest]; cbn in *; subst l;
    (split; [|split; [|cbn; lia]]); cbn; eauto.
  - exists (refill d own). auto using in_map.
  - apply Forall_map, (Forall_impl _ (P := fun g => 0 <= level g)); [cbn; lia|easy].
  - constructor; [apply inherited_nonnegative|]. apply Forall_flat_map.
    revert N. apply Forall_impl. intros g Ng. cases; auto.
  - exists (count (x + y) own). auto using in_map.
  - apply Forall_map. revert N. apply Forall_impl. cbn. lia.
  - destruct A as (P & A), (Permutation_in _ P Hin) as [->|]; [lia|eauto].
  - destruct A as (P & _). rewrite P in N. now inversion N.
  - destruct A as (P & A), (Permutation_in _ P Hin) as [->|[->|]]; [lia|lia|eauto].
  - destruct A as (P & _). rewrite P, !Forall_cons_iff in N. constructor; [cbn; lia|easy].
Qed.

(** Any well-formed state whose open charges fit the burst has its own gauge as a witness. *)
Lemma own_witness p excess s : Well_formed s -> excess <= 0 -> open s <= burst (limit s) ->
  burst (limit s) <= burst p -> rate (limit s) <= rate p ->
  exists g, In g (gauges s) /\ Witness p excess s g.
Proof.
  intros ((g & Hin & Own) & N & _) ? ? ? ?. exists g.
  rewrite Forall_forall in N. specialize (N g Hin). unfold Witness. rewrite Own. intuition lia.
Qed.

Lemma invariant_le p x y s : Invariant p x s -> y <= x -> Invariant p y s.
Proof.
  intros (F & Hb & Hr & g & Hin & W) L. do 3 (split; [easy|]). exists g.
  unfold Witness in *. intuition lia.
Qed.

(** Credits add to the excess when the gauges count them. *)
Definition counted e := match e with Close spent unspent => spent + unspent | _ => 0 end.

Lemma step_preserves p excess s e : Invariant p excess s -> Allowed s e ->
  Invariant (raise p e) (excess + counted e - refilled_by p e) (step rule s e).
Proof.
  intros (F & Hb & Hr & g & Hin & W) A. pose proof (well_formed_step s e F A) as F'.
  split; [easy|]. do 2 (split; [destruct s, e; cbn in *; lia|]).
  pose proof F as (_ & _ & Signs). destruct s as [t l gs h u a].
  destruct e as [d|new|n|n|n|x y|x rest|x y rest]; unfold Witness, Allowed, open in W, A;
    cbn in W, A, Signs, Hin, Hb, Hr.
  - exists (refill d g). split; [now apply in_map|]. unfold Witness, open. cbn. nia.
  - destruct (Z_le_gt_dec (burst (of g)) (burst new)) as [Raised|Lowered].
    + pose proof (inherited_level new g gs Hin Raised).
      eexists _. split; [now left|]. unfold Witness, open. cbn. lia.
    + exists (gauge (bucket (burst (of g)) (Z.max (rate (of g)) (rate new))) (level g)).
      split; [|unfold Witness, open; cbn; lia].
      right. apply in_flat_map. exists g. split; [easy|]. cases; [lia|lia|now left].
  - destruct A as (_ & Fits). rewrite Forall_forall in Fits. specialize (Fits g Hin).
    exists g. split; [easy|]. unfold Witness, open. cbn. lia.
  - exists g. split; [easy|]. unfold Witness, open. cbn. lia.
  - exists g. split; [easy|]. unfold Witness, open. cbn. lia.
  - exists (count (x + y) g). split; [now apply in_map|]. unfold Witness, open. cbn. lia.
  - destruct A as (P & A), (Permutation_in _ P Hin) as [->|Kept].
    + (* The witness has refilled, so there is no excess. *)
      apply own_witness; [easy|unfold open; cbn; lia..].
    + exists g. split; [easy|]. unfold Witness, open. cbn. lia.
  - destruct A as (P & A), (Permutation_in _ P Hin) as [->|[->|Kept]];
      [exists (fold g y) | exists (fold x g) | exists g];
      (split; [cbn; auto|unfold Witness, open; cbn; lia]).
Qed.

(** Nothing counts before the interval, so the excess stays 0. *)
Lemma before_interval es : forall p s, Invariant p 0 s -> Valid rule es s ->
  Invariant (peak es p) 0 (run rule es s).
Proof.
  induction es as [|e es IH]; [easy|]. intros p s I (A & V). apply IH; [|easy].
  pose proof (step_preserves p 0 s e I A) as I'.
  destruct e as [d| | | | | | |]; try (apply (invariant_le _ _ _ _ I'); cbn in *; lia).
  destruct I as (_ & _ & _ & g & Hin & W), I' as (F & Hb & Hr & _), s. do 3 (split; [easy|]).
  exists (refill d g). split; [now apply in_map|]. unfold Witness, open in *. cbn in *. lia.
Qed.

Lemma during_interval es : forall p excess s, Invariant p excess s -> Valid rule es s ->
  excess + used s + admitted (run rule es s) - admitted s + held (run rule es s)
    <= burst (peak es p) + refilled es p.
Proof.
  induction es as [|e es IH]; intros p excess s I V.
  - destruct I as (_ & _ & _ & g & _ & W). unfold Witness, open in W. cbn. lia.
  - destruct V as (A & V). specialize (IH _ _ _ (step_preserves _ _ _ _ I A) V).
    unfold run, peak in *. destruct s, e; cbn in *; lia.
Qed.

(** ** The theorems *)

Theorem Across_edits : Safe rule.
Proof.
  intros s0 before during F Fits s1 s2 p V1 V2.
  assert (I : Invariant p 0 s1).
  { apply before_interval; [|easy]. do 3 (split; [easy|]). now apply own_witness. }
  pose proof (during_interval during p 0 s1 I V2) as Bound.
  destruct I as ((_ & _ & Signs) & _). fold s2 in Bound. lia.
Qed.

(** The theorem can start from the state after any grant of any run. *)
Theorem Starts_at_any_grant b es n : 0 <= burst b -> 0 <= rate b ->
  Valid rule (es ++ [Grant n]) (new b) ->
  let s := run rule (es ++ [Grant n]) (new b) in Well_formed s /\ open s <= burst (limit s).
Proof.
  intros Hb Hr. assert (F : Well_formed (new b)).
  { repeat split; cbn; try easy; [exists (gauge b 0); auto | now constructor]. }
  revert F. generalize (new b).
  induction es as [|e es IH]; intros s F (A & V); [|apply IH; auto using well_formed_step].
  split; [now apply well_formed_step|]. destruct F as ((g & Hin & Own) & N & _), A as (_ & Fits).
  rewrite Forall_forall in N, Fits. specialize (N g Hin). specialize (Fits g Hin).
  rewrite Own in Fits. destruct s. unfold open in *. cbn in *. lia.
Qed.

(** The refill is at most the largest rate times the length of the interval. *)
Theorem At_the_largest_rate es : forall p s, Valid rule es s ->
  refilled es p <= rate (peak es p) * (now (run rule es s) - now s).
Proof.
  assert (Grows : forall ds p, rate p <= rate (peak ds p)).
  { induction ds as [|e ds IH]; intros p; cbn; [lia|]. rewrite <- IH. destruct e; cbn; lia. }
  induction es as [|e es IH]; intros p s V; [cbn; lia|]. destruct V as (A & V).
  specialize (IH (raise p e) _ V). specialize (Grows es (raise p e)).
  unfold run, peak in *. destruct s, e; cbn in *; nia.
Qed.
