(** * Wrong rules for editing a token bucket

    Each theorem gives a run that exceeds the bound of Gauges.v when one rule is changed. *)
Require Export Gauges.

(** This tactic checks a concrete run by computing it. *)
Ltac check := vm_compute; repeat (discriminate || intro || constructor); easy.

Definition Exceeds r b es := let s := run r es (new b) in
  Valid r es (new b) /\ burst (peak es b) + refilled es b < admitted s + held s.

Lemma unsafe r b es : 0 <= burst b -> 0 <= rate b -> Exceeds r b es -> ~ Safe r.
Proof.
  intros Hb Hr (V & Over) S. assert (F : Well_formed (new b)).
  { repeat split; cbn; try easy; [exists (gauge b 0); auto | now constructor]. }
  specialize (S (new b) [] es F Hb I V). unfold run, peak in *. cbn in *. lia.
Qed.

Definition use n := [Grant n; Spend n; Close n 0].

(** The new gauge starts empty. Raising a spent burst of 10 to 11 then admits 21. *)
Theorem Starts_empty : ~ Safe (fun s b => gauge b 0 :: earlier b (gauges s)).
Proof. apply (unsafe _ (bucket 10 1) (use 10 ++ [Edit (bucket 11 1)] ++ use 11)); check. Qed.

(** Only the new gauge is kept. Lowering a spent burst of 10 and raising it again admits 20. *)
Theorem Drops_larger_gauges : ~ Safe (fun s b => [gauge b (inherited b (gauges s))]).
Proof.
  apply (unsafe _ (bucket 10 1) (use 10 ++ [Edit (bucket 5 1); Edit (bucket 10 1)] ++ use 10));
    check.
Qed.

(** A new rate also applies to the time before the edit. One unit of time at a rate of 1 then
    refills all 10. *)
Definition retroactive : Rule := fun s b =>
  let extra := (rate b - rate (limit s)) * now s in
  gauge b (Z.max 0 (inherited b (gauges s) - extra)) :: earlier b (gauges s).

Theorem Retroactive_rate : ~ Safe retroactive.
Proof.
  apply (unsafe _ (bucket 10 1) (use 10 ++ [Pass 1; Edit (bucket 10 10)] ++ use 10)); check.
Qed.

(** ** The bound cannot be stricter

    These runs follow the correct rule. *)

(** A rate counts while it is in force, even if nothing is granted under it. Both grants are made
    at a rate of 1, and 20 are spent in one unit of time. *)
Theorem Rate_between_grants :
  let b := bucket 10 1 in
  let es := use 10 ++ [Edit (bucket 10 10); Pass 1; Edit b] ++ use 10 in
  Valid rule es (new b) /\ admitted (run rule es (new b)) = 20.
Proof. check. Qed.

(** A lease of 20 is open when the gauge of 20 is folded into an older one of 100. Once that has
    refilled, only the gauge of 5 limits the lease, and its cap discards 15. A return to a burst of
    20 then admits 35 at once, although no burst has exceeded 20 since the lease was granted. *)
Theorem Fold_raises_the_bound :
  let g n := gauge (bucket n 1) 0 in
  let before :=
    [Edit (bucket 20 1); Grant 20; Edit (bucket 5 1); Fold (g 20) (g 100) [g 5]; Pass 80] in
  let es := before ++ [Spend 20; Close 20 0; Edit (bucket 20 1)] ++ use 15 in
  Valid rule es (new (bucket 100 1)) /\ admitted (run rule es (new (bucket 100 1))) = 35.
Proof.
  vm_compute.
  repeat (discriminate || intro || exact (Permutation_cons_append [_; _] _) || constructor); easy.
Qed.
