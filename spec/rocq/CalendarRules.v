(** * The rules for leaps that wait only for outstanding leases

    Calendar.v proves Theorem 5 from them, and broken.sh shows that the proof needs each.  *)
Require Export Lease.

(** K2.  No lease is outstanding at t: the latest expiry has passed. *)
Definition NoneOut (last t : Z) := last <= t.

(** K7.  With a leap to the new offset, the leases still end in their window. *)
Definition EndsInWindow (last offset window_end : Z) := last + offset <= window_end.

(** K8.  A rewind keeps the window's number. *)
Definition KeepsNumber (before after : Z) := after = before.
