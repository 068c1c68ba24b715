(** * An account that keeps its charges through every edit

    This is the model for fixed windows, sliding windows and slots. Gauges.v has token buckets.
    AccountSafe.v proves the bound, and AccountBroken.v shows that each rule is needed.

    Beside the account, the state has an exact log that is never merged or forgotten. It has the
    charges of Charges.v, which proves that holders spend no more than these, and no later, despite
    drift, failovers and lost messages. This model therefore has only cluster time. Coq does not
    compose the two models.

    The model omits credits, debts, resets, the renewal of slots, sharing and regional parts. It
    assumes that each credit is returned at most once (R8). *)
Require Export Spans.

(** At time t, a limit bounds what is spent from [start t] on. Nothing else tells the kinds apart,
    and the proof holds for any function. *)
Record Limit := { amount : Z; start : Z -> Z }.

Definition window n period := {| amount := n; start t := t - t mod period |}.
Definition sliding n period := {| amount := n; start t := t - period + 1 |}.
Definition slots n := {| amount := n; start t := t |}.
(** This is one first-hit or calendar window. The model opens the next one with an edit. *)
Definition window_from n s := {| amount := n; start _ := s |}.

Record State := state {
  now : Z;
  limit : Limit;
  open : list Charge;       (* charges that may still be spent *)
  spent : list Charge;      (* charges that have ended *)
  horizon : Z;              (* spent charges that ended before it are forgotten *)
  (* The exact log, which the account never reads: *)
  leases : list Charge;     (* credits that were not returned, at their lease's last instant *)
  reported : list Charge }. (* credits that were reported as spent, at the reported instant *)

Definition exact s := leases s ++ reported s.

Definition new l := state 0 l [] [] 0 [] [].

Definition Left s :=
  amount (limit s) - since (start (limit s) (now s)) (spent s) - total (fun _ => true) (open s).

Inductive Event :=
| Advance (t : Z)
| Edit (l : Limit)
| Grant (n until : Z)
(* The holder of lease i refunds [unused] credits, and reports that it spent [used] by [at_]. *)
| Return (i : nat) (unused used at_ : Z)
| Expire                    (* the first open charge has ended *)
| MergeOpen (i : nat)
| MergeSpent (i : nat)
| Forget (before : Z).

(** AccountBroken.v replaces each of these rules in turn. *)
Record Rules := {
  join : Charge -> Charge -> Charge;
  open_after_edit : list Charge -> list Charge;
  is_open : State -> Z -> bool;          (* whether a new lease with this end is an open charge *)
  ignore_before : State -> Z }.          (* earlier reports and late refunds are ignored *)

Definition rules := {|
  join := into_later;
  open_after_edit cs := cs;
  (* A lease that ends at once still joins an open span that has begun, because its return will
     look there first. *)
  is_open s until := (now s <? until) || existsb (fun c => first c <=? until) (open s);
  (* The horizon never moves back, even when an edit lengthens the period. Otherwise a span could
     grow over the instant of a forgotten lease, whose credits it does not have. *)
  ignore_before := horizon |}.

Definition lease i s := nth i (leases s) (point 0 0).

Fixpoint reduce (i : nat) (n : Z) (cs : list Charge) :=
  match i, cs with
  | O, c :: rest => point (last c) (credits c - n) :: rest
  | S j, c :: rest => c :: reduce j n rest
  | _, [] => []
  end.

Definition Allowed s e : Prop :=
  match e with
  | Advance t => now s <= t
  | Grant n until => 0 < n <= Left s /\ now s <= until
  | Return i unused used at_ =>
      0 <= unused /\ 0 <= used /\ 0 < unused + used <= credits (lease i s) /\
      at_ <= Z.min (now s) (last (lease i s))
  | Expire => match open s with c :: _ => last c <= now s | [] => False end
  | Forget before => horizon s <= before
  | Edit _ | MergeOpen _ | MergeSpent _ => True
  end.

(** [record h x cs] adds x to the spent charges, unless it is empty or already forgotten. *)
Definition record h x cs := if (credits x =? 0) || (last x <? h) then cs else add x cs.

Definition step (r : Rules) s e :=
  let '(state t l op sp h ls rep) := s in
  let oldest := ignore_before r s in
  match e with
  | Advance t' => state t' l op sp h ls rep
  | Edit l' => state t l' (open_after_edit r op) sp h ls rep
  | Grant n until =>
      let x := point until n in
      if is_open r s until then state t l (add x op) sp h (x :: ls) rep
      else state t l op (record oldest x sp) h (x :: ls) rep
  | Return i unused used at_ =>
      let until := last (lease i s) in
      let n := unused + used in
      let x := point at_ used in
      let update op' sp' := state t l op' sp' h (reduce i n ls) (x :: rep) in
      if existsb (contains until) op then update (take until n op) (record oldest x sp)
      else if until <? oldest then update op sp
      else update op (record oldest x (take until n sp))
  | Expire => match op with c :: rest => state t l rest (record oldest c sp) h ls rep | [] => s end
  | MergeOpen i => state t l (merge (join r) i op) sp h ls rep
  | MergeSpent i => state t l op (merge (join r) i sp) h ls rep
  | Forget h' => state t l op (filter (fun c => h' <=? last c) sp) h' ls rep
  end.

Definition run r := fold_left (step r).

Fixpoint Valid r (es : list Event) s : Prop :=
  match es with [] => True | e :: rest => Allowed s e /\ Valid r rest (step r s e) end.

(** The bound: what can really be spent from the start of the current interval on fits the current
    amount. After an edit to a longer period, the interval starts no earlier than the horizon. *)
Definition Within_limit s :=
  since (Z.max (horizon s) (start (limit s) (now s))) (exact s) <= amount (limit s).

(** The bound holds after each grant, whichever events precede it. *)
Definition Safe r := forall l es n until,
  let es := es ++ [Grant n until] in Valid r es (new l) -> Within_limit (run r es (new l)).

(** Leases of 50 and 30 are open when 1,000 an hour becomes 100 a minute, which leaves 20. The first
    holder returns 40, which leaves 60, and 70 in the next minute. *)
Example A_run :
  let es := [Grant 50 3599; Grant 30 3599; Advance 20; Edit (window 100 60);
             Return 1 40 10 20; Advance 60] in
  let s0 := new (window 1000 3600) in
  Valid rules es s0 /\
  map (fun k => Left (run rules (firstn k es) s0)) [4; 5; 6]%nat = [20; 60; 70].
Proof. vm_compute. repeat split; discriminate. Qed.
