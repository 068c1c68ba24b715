(** * Wrong rules for an account

    Each theorem changes one rule of Account.v, and gives a run that ends above the limit. *)
Require Export Account.

(** This tactic refutes [Safe] by computing a run under limit l that ends with a grant of n. *)
Ltac refute l es n until :=
  intros S; apply (S l es n until 0); vm_compute; repeat split; discriminate.

(** A merge keeps the earlier end. A lease of 9 slots until 20 then stops counting at 10. *)
Theorem Merges_into_earlier :
  ~ Safe (Build_Rules (fun x y => into_later y x) charges Z.max take).
Proof. refute (slots 10 20) [Grant 1 10 0; Grant 9 20 0; Merge 0; Advance 10] 10 20. Qed.

Definition spent s := filter (fun c => ends c <=? now s) (charges s).

(** An edit drops the open charges. Lowering 100 to 50 then leaves 50 beside a lease of 100. *)
Theorem Drops_open_charges : ~ Safe (Build_Rules into_later spent Z.max take).
Proof. refute (window 100 60) [Grant 100 60 0; Edit (window 50 60)] 50 60. Qed.

(** An edit to a shorter period shortens the memory. A lease of 5 is then forgotten while it can
    still be returned, and its refund takes the credits of another lease. *)
Theorem Returns_a_forgotten_lease : ~ Safe (Build_Rules into_later charges (fun _ r => r) take).
Proof.
  refute (sliding 10 100)
    [Grant 5 1 0; Edit (sliding 10 10); Advance 20; Forget 0; Grant 10 30 0; Return 1 5 0 0 0] 5 30.
Qed.

(** A return takes from the latest charges. The refund of a lease until 10 then shortens another
    lease, which lasts until 20. *)
Theorem Takes_the_latest :
  ~ Safe (Build_Rules into_later charges Z.max (fun t n cs => rev (take t n (rev cs)))).
Proof. refute (slots 10 20) [Grant 5 10 0; Grant 5 20 0; Return 1 5 0 0 0; Advance 10] 10 20. Qed.
