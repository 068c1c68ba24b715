(** * The rule R2: where a new leader's clock starts

    A server's AGE is the time on its host's monotonic clock since it last received a stamped
    entry.  A new leader adds the greatest age to the log's time.  These are the parts of that
    rule; broken.sh breaks each one, and Theorem0.v then fails.                             *)
Require Export Lease.

(** A position in a log is the index and the term of its last entry. *)
Definition Position := (nat * Z)%type.

(** A clock reading in a data directory, with the boot ID and the log's position. *)
Record Reading := { value : Z; of_boot : Z; at_position : Position }.

(** A server's host.  The server's age is [mono - received]. *)
Record Host := {
  boot     : Z;                  (* the boot ID *)
  mono     : Z;                  (* the monotonic clock, which has a new origin at each boot *)
  received : Z;                  (* its reading at the last stamped entry *)
  stored   : option Reading }.

(** A stamped entry or a snapshot resets the age. *)
Definition OnReceive (h : Host) : Z := mono h.

(** A new process may use a stored reading of this boot and of this log.  The reading may be of a
    longer log of the same term, because a node stores it before it appends the entries.     *)
Definition SameBoot (r : Reading) (h : Host) := of_boot r = boot h.
Definition SameLog (r : Reading) (p : Position) :=
  snd (at_position r) = snd p /\ (fst p <= fst (at_position r))%nat.

(** The leader of term t may use the age of a voter whose log has an entry of that term. *)
Definition CaughtUp (terms : list Z) (t : Z) := In t terms.

(** The ASSUMPTION under which wall clocks count downtime.  At the real time [now], the median of
    the voters' wall clocks is [median].  The last stamp was read at [last], and the log's wall time
    for it is [logged].  How far the first is ahead and the second behind is within the margin. *)
Definition WallClocksRight (now median last logged margin : Z) := (median - now) + (last - logged) <= margin.
