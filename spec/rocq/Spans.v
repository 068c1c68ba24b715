(** * Returning credits to a merged charge

    A return subtracts credits from the charge whose span contains its lease. Dominance alone does
    not make that safe: the charge may end later than the lease, so the subtraction also lowers
    totals that never included the lease. The stronger invariant is that spans do not overlap, and
    that the charges which touch an interval cover the exact log of that interval. *)
Require Export Dominance.

(** The spans begin after w, ascend, and do not overlap. *)
Fixpoint Ordered (w : Z) (cs : list Charge) : Prop :=
  match cs with
  | [] => True
  | c :: rest => w < first c <= last c /\ 0 <= credits c /\ Ordered (last c) rest
  end.

(** [add x cs] inserts x, and merges it with the charges that it overlaps. *)
Fixpoint add (x : Charge) (cs : list Charge) :=
  match cs with
  | [] => [x]
  | c :: rest =>
      if last c <? first x then c :: add x rest
      else if last x <? first c then x :: cs
      else add (into_later x c) rest
  end.

Definition contains t c := (first c <=? t) && (t <=? last c).

(** [take t n cs] removes up to n credits from the charge that contains t. *)
Fixpoint take (t n : Z) (cs : list Charge) :=
  match cs with
  | [] => []
  | c :: rest =>
      if contains t c then
        if credits c <=? n then rest else charge (first c) (last c) (credits c - n) :: rest
      else c :: take t n rest
  end.

(** The credits of the stored charges that touch a..b, and those of an exact log in a..b. *)
Definition touching a b := total (fun c => (a <=? last c) && (first c <=? b)).
Definition logged a b := total (fun c => (a <=? last c) && (last c <=? b)).

(** ** The operations keep the order *)

Lemma ordered_earlier w v cs : Ordered w cs -> v <= w -> Ordered v cs.
Proof. destruct cs; cbn; intuition lia. Qed.

Lemma ordered_nonnegative cs : forall w, Ordered w cs -> Nonnegative cs.
Proof. induction cs as [|c cs IH]; constructor; cbn in *; [easy | now apply (IH (last c))]. Qed.

Lemma ordered_add cs : forall w x, Ordered w cs -> Ordered w [x] -> Ordered w (add x cs).
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros w x (Hc & Nc & O) Hx. cases; cbn.
  - repeat split; try lia. apply IH; cbn; intuition lia.
  - intuition lia.
  - apply IH; [apply (ordered_earlier _ _ _ O) | cbn]; lia.
Qed.

Lemma ordered_take t n cs : forall w, Ordered w cs -> Ordered w (take t n cs).
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros w (Hc & Nc & O).
  cases; cbn; [apply (ordered_earlier _ _ _ O); lia | intuition lia | auto].
Qed.

Lemma ordered_merge cs : forall w i, Ordered w cs -> Ordered w (merge into_later i cs).
Proof.
  induction cs as [|x cs IH]; intros w [|i]; cbn; try tauto; [|intuition].
  destruct cs as [|y cs]; cbn; [easy|]. intros (Hx & Nx & Hy & Ny & O).
  repeat split; try lia. apply (ordered_earlier _ _ _ O). lia.
Qed.

Lemma ordered_filter p cs : forall w, Ordered w cs -> Ordered w (filter p cs).
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros w (Hc & Nc & O).
  cases; cbn; [auto|]. apply IH, (ordered_earlier _ _ _ O). lia.
Qed.

(** ** What the operations do to an interval *)

Lemma touching_before a b cs : forall w, Ordered w cs -> b <= w -> touching a b cs = 0.
Proof.
  unfold touching. induction cs as [|c cs IH]; cbn; [easy|]. intros w (Hc & _ & O) Hb.
  rewrite (IH _ O); cases; lia.
Qed.

Lemma touching_add a b cs : Nonnegative cs -> forall x, 0 <= credits x ->
  touching a b [x] + touching a b cs <= touching a b (add x cs).
Proof.
  unfold touching. induction 1 as [|c cs Nc N IH]; intros x Nx; cbn [add]; [cbn; lia|].
  cases; [specialize (IH x Nx); cbn in *; lia | cbn; lia |].
  rewrite <- IH; cbn; cases; lia.
Qed.

Lemma touching_merge a b i cs : Nonnegative cs ->
  touching a b cs <= touching a b (merge into_later i cs).
Proof. intros N. apply total_merge; [easy|]. cbn. lia. Qed.

Lemma touching_recent a b h cs : h <= a ->
  touching a b (filter (fun c => h <=? last c) cs) = touching a b cs.
Proof.
  unfold touching. intros Ha. induction cs as [|c cs IH]; cbn; [easy|].
  destruct (h <=? last c) eqn:?; cbn; cases; lia.
Qed.

Lemma touching_none t cs : existsb (contains t) cs = false -> touching t t cs = 0.
Proof.
  unfold touching. induction cs as [|c cs IH]; cbn; [easy|].
  intros (Hc & Hcs)%orb_false_elim. rewrite (IH Hcs). unfold contains in Hc. cases; lia.
Qed.

Lemma contains_after t cs : forall w, Ordered w cs -> existsb (contains t) cs = true -> w < t.
Proof.
  induction cs as [|c cs IH]; cbn; [easy|]. intros w (Hc & _ & O) [E|E]%orb_prop.
  - unfold contains in E. lia.
  - specialize (IH _ O E). lia.
Qed.

(** The key fact is that a return either misses a..b, or hits a charge that touches it. In that
    case the interval can be widened to t without touching any other charge, and the wider
    interval had the returned credits in its exact log. *)
Lemma touching_take a b t n cs : a <= b -> 0 <= n -> forall w, Ordered w cs ->
  touching a b (take t n cs) = touching a b cs \/
  w < b /\ w < t /\ touching (Z.min a t) (Z.max b t) cs - n <= touching a b (take t n cs).
Proof.
  intros Hab Hn. induction cs as [|c cs IH]; intros w; [now left|]. intros (Hc & Nc & O).
  cbn [take]. destruct (contains t c) eqn:Ht; unfold contains in Ht.
  - assert (Same : a <= last c -> touching (Z.min a t) (Z.max b t) cs = touching a b cs).
    { intros Ha. assert (Tc : t <= last c) by lia. clear - O Ha Tc. revert O Ha Tc.
      generalize (last c). unfold touching. induction cs as [|d cs IH]; cbn; [easy|].
      intros v (Hd & _ & O) Ha Tc. rewrite (IH _ O); cases; lia. }
    unfold touching in *. destruct (credits c <=? n) eqn:?; cbn; cases; lia.
  - specialize (IH _ O). unfold touching in *. cbn.
    destruct IH as [IH|IH]; [left|right]; cases; lia.
Qed.

(** ** Exact logs *)

Lemma logged_le a b c d cs : Nonnegative cs -> c <= a -> b <= d -> logged a b cs <= logged c d cs.
Proof. intros N Ha Hb. apply total_le; [easy|lia]. Qed.

Lemma logged_empty a b cs : b < a -> logged a b cs = 0.
Proof. unfold logged. intros E. induction cs; cbn; cases; lia. Qed.

Lemma logged_split w a b cs :
  logged a b cs = logged a (Z.min b w) cs + logged (Z.max a (w + 1)) b cs.
Proof. unfold logged. induction cs; cbn; cases; lia. Qed.

Lemma logged_since s cs : exists b, forall d, b <= d -> logged s d cs = since s cs.
Proof.
  unfold logged, since. induction cs as [|c cs (b & IH)]; [now exists 0|].
  exists (Z.max b (last c)). intros d Hd. cbn. rewrite IH; cases; lia.
Qed.
