(** * Resets and credits

    An operator credits an account.  No charge is edited.  The account gets an OFFSET instead: a list of
    (n, u), each of which counts in the same intervals as a charge (n, u) would, and is subtracted.
    To give, withdraw or shorten a credit is a [Change] of Charges.v, so it may happen at any time.  *)
Require Export Changed.

Fixpoint offset (K : list Charge) (a : Z) : Z :=
  match K with [] => 0 | c :: r => from a c + offset r a end.
Fixpoint total (K : list Charge) : Z := match K with [] => 0 | c :: r => n c + total r end.
Definition Positive (K : list Charge) := Forall (fun c => 0 <= n c) K.

(** The limit l with the offset K. *)
Definition credited (l : Limit) (K : list Charge) : Limit :=
  fun t a m => l t a (m - offset K a).

Lemma offset_le K a : Positive K -> offset K a <= total K.
Proof. induction 1; cbn; [lia|]. unfold from. destruct (_ <? _); lia. Qed.

(** A reset cancels every charge, so that the whole limit is left in every interval. *)
Theorem Reset_is_whole s a : Charged s a - offset (map (tab s) (reqs s)) a = 0.
Proof. unfold Charged. induction (reqs s) as [|k r IH]; cbn in *; lia. Qed.

Section Credited.
Context `{Clocks}.
Local Existing Instance rule.
Context (s1 s2 : State) (R1 : Run Init s1) (R2 : Run s1 s2).

(** THEOREM.  The limit that granted last bounds what was spent, plus the offset that it had then. *)
Theorem Amount_plus_credit l K t : last s2 = (credited l K, t) -> Positive K -> exists c,
  T s1 <= c <= C s2 /\ C s2 <= c + LMax * (now s2 - now s1) /\ t <= T s2 /\
  forall m, l t (Z.min c t) m -> adm s2 - adm s1 <= m + total K.
Proof.
  intros E P. destruct (Last_grant s1 s2 R1 R2) as (c & Hc & Hl & B). rewrite E in B.
  destruct B as (Ht & B). exists c. do 3 (split; [easy|]). intros m Hm.
  pose proof (offset_le K (Z.min c t) P). specialize (B (m + offset K (Z.min c t))).
  unfold credited in B. rewrite Z.add_simpl_r in B. specialize (B Hm). lia.
Qed.

(** WINDOWS, of any lengths. *)
Theorem In_each_window_credited A win b K t : (forall x y, x <= y -> win x <= win y) ->
  last s2 = (credited (counted b (window A win)) K, t) -> Positive K ->
  b <= t -> b <= T s1 -> win (T s1) = win (T s2) -> adm s2 - adm s1 <= A + total K.
Proof.
  intros W E P Hb H1 Hw. destruct (Amount_plus_credit _ _ _ E P) as (c & Hc & _ & Ht & B).
  apply B. split; [lia|]. split; [easy|].
  destruct (Z.min_spec c t) as [(Lt & ->)|(_ & ->)]; [|easy].
  pose proof (W (T s1) c). pose proof (W c t). pose proof (W t (T s2)). lia.
Qed.

(** SLIDING WINDOWS. *)
Theorem In_any_period_credited A L b K t :
  last s2 = (credited (counted b (sliding A L)) K, t) -> Positive K -> b <= t -> b <= T s1 ->
  LMax * (now s2 - now s1) <= L -> adm s2 - adm s1 <= A + total K.
Proof.
  intros E P Hb H1 Hx. destruct (Amount_plus_credit _ _ _ E P) as (c & Hc & Hl & Ht & B).
  pose proof (i_time s2 (proj1 (since s1 s2 R1 R2))). destruct clocks.
  pose proof (since s1 s2 R1 R2) as (_ & _ & Hn & _). apply B.
  split; [lia|]. split; [easy|]. nia.
Qed.
End Credited.
