(** * Buckets, changed or not

    A bucket comes into force in state s0, and from then on it is refilled, drained, raised and
    lowered.  B is the most that it held since, or what was out on old leases in s0 if that is more;
    R is the fastest that it was refilled.                                                      *)
Require Export Changed.

Section Buckets.
Context `{Clocks}.
Local Existing Instance rule.
Context (B R : Z) (s0 : State) (R0 : Run Init s0) (PR : 0 <= R).

(** No lease that was out has ended earlier.  Then whatever is no longer charged was given back. *)
Definition Still_out (s s' : State) := forall k, T s < u (tab s k) -> T s < u (tab s' k).

(** [Bucket s tok]: a run from s0 led to s, and now there are tok credits in the bucket. *)
Inductive Bucket : State -> Z -> Prop :=
| Begin tok :                              (* at most what the old leases leave *)
    lim s0 = counted (T s0) (bucket B R) -> 0 <= tok -> tok + Charged s0 (T s0) <= B ->
    Bucket s0 tok
| Spill s tok x :                          (* it was lowered *)
    Bucket s tok -> 0 <= x <= tok ->
    Bucket s x
(* THE RULE.  What is in the bucket and what is charged are at most B together; refilling stops there. *)
| Refill s tok t x :
    Bucket s tok -> T s <= t <= C s -> 0 <= x <= R * (t - T s) ->
    x = 0 \/ tok + x + Charged s (T s + 1) <= B ->
    Bucket (s |> T' t) (tok + x)
| Take_out s tok k c :
    Bucket s tok -> Due s (Ask k) -> ~ In k (reqs s) -> 0 <= n c <= tok ->
    Bucket (grant k c s) (tok - n c)
| Other s tok s' :                         (* what a report gives back is in the bucket again *)
    Bucket s tok -> Next s s' -> T s' = T s -> reqs s' = reqs s -> lim s' = lim s ->
    Still_out s s' ->
    Bucket s' (tok + (Charged s (T s) - Charged s' (T s)))
| Spent_early s tok k e :                  (* a timed lease: that makes room, and adds no credit *)
    Bucket s tok -> Due s (Early k e) ->
    Bucket (s |> tab' (upd (tab s) k {| n := n (tab s k); u := Z.min (u (tab s k)) e |})) tok.

Ltac bits := repeat match goal with |- context [?x <? ?y] => destruct (Z.ltb_spec x y) end.

(** What a step that grants nothing takes off the charges, it takes off in each interval. *)
Lemma given_back s s' a : Inv s -> Next s s' -> T s' = T s -> reqs s' = reqs s -> Still_out s s' ->
  a <= T s ->
  0 <= Charged s (T s) - Charged s' (T s) <= Charged s a - Charged s' a.
Proof.
  intros I N Et Er So La.
  enough (forall k, In k (reqs s) ->
    0 <= from (T s) (tab s k) - from (T s) (tab s' k) <= from a (tab s k) - from a (tab s' k)) as E.
  { unfold Charged. rewrite Er. clear - E. induction (reqs s) as [|k r IH]; cbn; [lia|].
    pose proof (E k (or_introl eq_refl)). specialize (IH ltac:(intros; apply E; now right)). lia. }
  intros i Hi. destruct (i_tab s I i Hi) as (H1 & H2 & _).
  destruct N as [| | | | | | | |l|k c Hl Hk Hn HF|k j e c Hl Hk He|k m over (x & Hl & Hx)|k e c Hl];
    cbn in *; try lia.
  - (* Grant *) apply (f_equal (@length _)) in Er. cbn in Er. lia.
  - (* Extend *) is_it i k; [|lia]. unfold from. cbn. bits; lia.
  - (* Take *) destruct (i_log s I _ _ Hl) as (Hs & _), (i_said s I _ _ _ Hs) as (_ & Hm & _).
    is_it i k; [|lia]. unfold from. cbn. destruct over; bits; lia.
  - (* Told *) subst c. destruct (Nat.eq_dec i k) as [->|Ne]; [|rewrite upd_ne by easy; lia].
    specialize (So k). cbn in So. rewrite upd_eq in *. unfold from. cbn in *. bits; lia.
Qed.

Lemma charged_back s a b : Inv s -> a <= b -> Charged s b <= Charged s a.
Proof.
  intros I L. apply sum_le_in. intros k Hk. destruct (i_tab s I k Hk) as (? & ? & _). apply from_back; lia.
Qed.

(** So a bucket keeps the rule of Charges.v. *)
Lemma keeps s tok : Bucket s tok ->
  Run s0 s /\ T s0 <= T s /\ lim s = counted (T s0) (bucket B R) /\ 0 <= tok /\
  forall a, T s0 <= a <= T s -> tok + Charged s a <= B + R * (T s - a).
Proof.
  assert (J : forall s, Run s0 s -> Inv s) by (intros s' R'; exact (proj1 (since _ _ R0 R'))).
  induction 1 as [tok El Ht Hb|s tok x _ IH Hx|s tok t x _ IH Hd Hx Hb|s tok k c _ IH Hl Hk Hn
    |s tok s' _ IH N Et Er El So|s tok k e _ IH Hl]; [|destruct IH as (Ru & H1 & H2 & H3 & IH)..].
  - split; [constructor|]. split; [lia|]. split; [easy|]. split; [easy|].
    intros a Ha. replace a with (T s0) by lia. lia.
  - do 3 (split; [easy|]). split; [lia|]. intros a Ha. specialize (IH a Ha). lia.
  - split; [apply (step _ _ _ Ru); constructor; lia|]. split; [cbn; lia|]. split; [easy|]. split; [lia|].
    intros a Ha. change (Charged _ a) with (Charged s a). cbn in *.
    destruct (Z_lt_le_dec (T s) a) as [La|La]; [|specialize (IH a ltac:(lia)); nia].
    enough (tok + x + Charged s a <= B) by nia. pose proof (J s Ru) as I.
    destruct Hb as [->|Hb]; [|pose proof (charged_back s (T s + 1) a I); lia].
    specialize (IH (T s) ltac:(lia)). pose proof (charged_back s (T s) a I). lia.
  - assert (F : forall a, T s0 <= a <= T s -> tok - n c + Charged (grant k c s) a <= B + R * (T s - a)).
    { intros a Ha. specialize (IH a Ha). unfold Charged in *. cbn. rewrite sum_upd_out, upd_eq by easy.
      unfold from at 1. destruct (_ <? _); lia. }
    split; [|split; [easy|split; [easy|split; [lia|exact F]]]].
    apply (step _ _ _ Ru), (Grant s k c Hl Hk); [lia|]. rewrite H2.
    intros a m La (Ha & ->). specialize (F a ltac:(lia)). lia.
  - pose proof (J s Ru) as I. rewrite Et, El. split; [exact (step _ _ _ Ru N)|]. do 2 (split; [easy|]).
    split; [pose proof (given_back s s' (T s) I N Et Er So); lia|].
    intros a Ha. specialize (IH a Ha). pose proof (given_back s s' a I N Et Er So). lia.
  - split; [exact (step _ _ _ Ru (Told s k e Hl))|]. do 3 (split; [easy|]).
    intros a Ha. eapply Z.le_trans; [|exact (IH a Ha)]. apply Zplus_le_compat_l, sum_le_in.
    intros i Hi. destruct (i_tab s (J s Ru) i Hi) as (? & ? & _). cbn.
    is_it i k; [|lia]. unfold from. cbn. bits; lia.
Qed.

(** THEOREM.  Between any two moments, x apart in real time: at most B + R phi x, on old and new leases. *)
Theorem Any_interval s1 tok1 s2 tok2 : Bucket s1 tok1 -> Bucket s2 tok2 -> Run s1 s2 ->
  adm s2 - adm s1 <= B + R * LMax * (now s2 - now s1).
Proof.
  intros K1 K2 R12. destruct (keeps s1 tok1 K1) as (R1 & Ht1 & _).
  destruct (keeps s2 tok2 K2) as (R2 & Ht2 & _ & Hk & F).
  pose proof (run_on _ _ _ R0 R1) as R01. destruct (borne s1 s2 R01 R12) as (c & Hc & Hx & L).
  pose proof (i_time s2 (proj1 (since s1 s2 R01 R12))) as Ht.
  specialize (L (Z.min c (T s2)) ltac:(lia)). specialize (F (Z.min c (T s2)) ltac:(lia)).
  enough (R * (T s2 - Z.min c (T s2)) <= R * (LMax * (now s2 - now s1))) by lia.
  apply Z.mul_le_mono_nonneg_l; lia.
Qed.
End Buckets.
