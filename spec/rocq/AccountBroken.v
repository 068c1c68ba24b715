(** * Wrong rules for an account

    Each theorem changes one rule of Account.v, and gives a run that ends above the limit. *)
Require Export Account.

(** This tactic refutes [Safe] by computing a run under limit l that ends with a grant of n. *)
Ltac refute l es n until :=
  intros S; apply (S l es n until); vm_compute; repeat split; discriminate.

(** An edit drops the open charges. Lowering 100 to 50 then leaves 50 beside a lease of 100. *)
Theorem Drops_open_charges :
  ~ Safe (Build_Rules into_later (fun _ => []) (is_open rules) (ignore_before rules)).
Proof. refute (window 100 60) [Grant 100 59; Edit (window 50 60)] 50 59. Qed.

(** A merge keeps the earlier end. A lease of 9 slots until 20 then stops counting after 10. *)
Theorem Merges_into_earlier :
  ~ Safe (Build_Rules into_earlier (open_after_edit rules) (is_open rules) (ignore_before rules)).
Proof. refute (slots 10) [Grant 1 10; Grant 9 20; MergeOpen 0; Advance 11; Expire] 10 20. Qed.

(** A lease that ends at once is always a spent charge. Its refund at 7 finds the open span 5..20,
    and takes the credits of another lease from it. *)
Theorem Spent_inside_an_open_span :
  ~ Safe (Build_Rules into_later (open_after_edit rules) (fun s until => now s <? until)
            (ignore_before rules)).
Proof.
  refute (slots 10)
    [Grant 1 5; Grant 5 20; MergeOpen 0; Advance 7; Grant 4 7; Return 0 4 0 7; Advance 8] 8 20.
Qed.

(** The horizon moves back when an edit lengthens the period. The lease that ended at 4 is already
    forgotten. A late report at 3 is merged into the span 3..20, and a refund of that lease then
    takes the credits of another lease from it. *)
Theorem Horizon_moves_back :
  ~ Safe (Build_Rules into_later (open_after_edit rules) (is_open rules)
            (fun s => Z.min (horizon s) (start (limit s) (now s)))).
Proof.
  refute (sliding 10 10)
    [Grant 1 30; Grant 5 4; Advance 20; Expire; Forget 11; Edit (sliding 10 100);
     Return 1 0 1 3; Grant 9 20; MergeSpent 0; Return 1 5 0 4] 5 20.
Qed.
