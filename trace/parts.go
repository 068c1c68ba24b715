package trace

// Events of parts: reusable credits that a regional limiter may spend once per period.
const (
	// KindParts is an event of the log. After its request Seq, Session holds Amount parts of Limit
	// with the period Per, for TTL. It held Kept of them before; its other earlier parts are released.
	// OK: the lease was granted or extended. N further credits are reserved for Session until the
	// instant Until. Count is what Session has spent from parts of Limit, by its own report. Seq is 0
	// if the session is being closed. An expiry has no event. With OK, Slots is how many parts all
	// sessions together may hold; if it is 0, only the limit bounds them. Cap, Rate and Gift are as
	// in KindGrant.
	KindParts Kind = "parts"
	// KindPartsCooldown is an event of the log, and follows KindParts. N of the parts that it released
	// count against Limit for TTL instead of a period, because Session reports that it could have
	// reused them by then. With a TTL of 0, a token bucket also gets their tokens back.
	KindPartsCooldown Kind = "parts_cooldown"

	// KindPartsAccept: Session took the answer to Attempt of Seq, and holds Amount parts of Limit with
	// the period Per. TTL and Life are as in KindAccept. The lease replaces the earlier one.
	KindPartsAccept Kind = "parts_accept"
	// KindPartsRelease: Session gave up all but Kept of its parts of Limit (R8), or their lease ended.
	KindPartsRelease Kind = "parts_release"
	// KindPartsAdmit: Session spent N parts of Limit, in Count admissions from First to Last, which
	// are at most 1/128 of the period apart. A Reservation has its own event. OK: the parts repaid
	// debt, as in KindRepay.
	KindPartsAdmit Kind = "parts_admit"
	// KindPartsRefund: Reservation is settled, and did not use N of the parts of Limit that it took.
	KindPartsRefund Kind = "parts_refund"
)
