(** * An account that keeps its charges through every edit

    This is the model of fsm/internal/account for fixed windows, sliding windows and slots. Gauges.v
    has token buckets. AccountSafe.v proves the bound, and AccountBroken.v shows that each rule is
    needed. The package's two lists are one list here: Spent, followed by Open.

    Beside the account, the state has an exact log that is never merged or forgotten. It has the
    charges of Charges.v, which proves that holders spend no more than these, and no later, despite
    drift, failovers and lost messages. This model therefore has only cluster time. Coq does not
    compose the two models.

    The model omits credits, debts, resets, the renewal of slots, sharing and regional parts. It
    assumes that each credit is returned at most once (R8). *)
Require Export Dominance.

(** At time t, a limit bounds what is spent from [start t] on. The proof holds for any function.
    A lease can be returned until [reach] after its end, so no window may be longer than that. *)
Record Limit := { amount : Z; reach : Z; start : Z -> Z }.

Definition window n period := {| amount := n; reach := period; start t := t - t mod period |}.
Definition sliding n period := {| amount := n; reach := period; start t := t - period |}.
Definition slots n longest := {| amount := n; reach := longest; start t := t |}.
(** This is one first-hit or calendar window. The model opens the next one with an edit. *)
Definition window_from n s e := {| amount := n; reach := e - s; start _ := s |}.

Record State := state {
  now : Z;
  limit : Limit;
  charges : list Charge;
  memory : Z;               (* the longest reach since the account was last empty *)
  (* The account never reads the other fields. *)
  forgotten : Z;            (* the latest end of a charge that the account has forgotten *)
  leases : list Charge;     (* credits that were not returned, at their lease's end *)
  reaches : list Z;         (* for each lease, the reach of the limit that granted it *)
  reported : list Charge }. (* credits that were reported as spent, at the reported instant *)

Definition new l := state 0 l [] (reach l) 0 [] [] [].

(** The credits of the exact log that can be spent at t or later. *)
Definition exact t s := after t (leases s) + after t (reported s).

Definition Left s := amount (limit s) - after (start (limit s) (now s)) (charges s).

Definition horizon s := Z.min (start (limit s) (now s)) (now s - memory s).

(** A new charge is stored [rounding] later than it ends. *)
Inductive Event :=
| Advance (t : Z)
| Edit (l : Limit)
| Grant (n until rounding : Z)
(* The holder of lease i refunds [unused] credits, and reports that it spent [used] by [before]. *)
| Return (i : nat) (unused used before rounding : Z)
| Merge (i : nat)
| Forget (i : nat).

(** AccountBroken.v replaces each of these rules in turn. *)
Record Rules := {
  join : Charge -> Charge -> Charge;
  charges_after_edit : State -> list Charge;
  memory_after_edit : Z -> Z -> Z;
  refund : Z -> Z -> list Charge -> list Charge }.

Definition rules := {|
  join := into_later;
  charges_after_edit := charges;
  memory_after_edit := Z.max;
  refund := take |}.

Definition get i cs := nth i cs (charge 0 0).

Fixpoint reduce (i : nat) (n : Z) (cs : list Charge) :=
  match i, cs with
  | O, c :: rest => charge (ends c) (credits c - n) :: rest
  | S j, c :: rest => c :: reduce j n rest
  | _, [] => []
  end.

(** The caller returns a lease only within the reach of the limit that granted it. *)
Definition Returnable s i :=
  0 < credits (get i (leases s)) /\ now s < ends (get i (leases s)) + nth i (reaches s) 0.

Definition Allowed s e : Prop :=
  match e with
  | Advance t => now s <= t
  | Grant n until rounding => 0 < n <= Left s /\ now s < until /\ 0 <= rounding
  | Return i unused used before rounding =>
      Returnable s i /\ 0 <= unused /\ 0 <= used /\ unused + used <= credits (get i (leases s)) /\
      0 <= before <= ends (get i (leases s)) /\ 0 <= rounding
  | Forget i => ends (get i (charges s)) <= Z.min (now s) (horizon s)
  | Edit _ | Merge _ => True
  end.

Definition step (r : Rules) s e :=
  let '(state t l cs m f ls rs rep) := s in
  match e with
  | Advance t' => state t' l cs m f ls rs rep
  | Edit l' => state t l' (charges_after_edit r s) (memory_after_edit r m (reach l')) f ls rs rep
  | Grant n until rounding =>
      let m' := if forallb (fun c => credits c =? 0) cs then reach l else m in
      state t l (add (charge (until + rounding) n) cs) m' f
        (charge until n :: ls) (reach l :: rs) rep
  | Return i unused used before rounding =>
      let until := ends (get i ls) in
      let moved := charge (before + rounding) (Z.min used (after (until - 1) cs)) in
      state t l (add moved (refund r until (unused + used) cs)) m f
        (reduce i (unused + used) ls) rs (charge before used :: rep)
  | Merge i => state t l (merge (join r) i cs) m f ls rs rep
  | Forget i =>
      let c := get i cs in
      state t l (reduce i (credits c) cs) m (Z.max f (ends c)) ls rs rep
  end.

Definition run r := fold_left (step r).

Fixpoint Valid r (es : list Event) s : Prop :=
  match es with [] => True | e :: rest => Allowed s e /\ Valid r rest (step r s e) end.

(** The bound: what can really be spent from the start of the current interval on fits the current
    amount. After an edit to a longer period, the interval omits what was already forgotten. *)
Definition Within_limit s :=
  exact (Z.max (forgotten s) (start (limit s) (now s))) s <= amount (limit s).

(** The bound holds after each grant, whichever events precede it. *)
Definition Safe r := forall l es n until rounding,
  let es := es ++ [Grant n until rounding] in Valid r es (new l) -> Within_limit (run r es (new l)).

(** Leases of 50 and 30 are open when 1,000 an hour becomes 100 a minute, which leaves 20. The first
    holder returns 40, which leaves 60, and 70 in the next minute. *)
Example A_run :
  let es := [Grant 50 3600 0; Grant 30 3600 0; Advance 20; Edit (window 100 60);
             Return 1 40 10 20 0; Advance 60] in
  let s0 := new (window 1000 3600) in
  Valid rules es s0 /\
  map (fun k => Left (run rules (firstn k es) s0)) [4; 5; 6]%nat = [20; 60; 70].
Proof. vm_compute. repeat split; discriminate. Qed.
