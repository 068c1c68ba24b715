package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/leased-io/leased/internal/direct"
)

// digestSize is the length of a digest and of a hash of the state, in bytes.
const digestSize = 16

// updateDigest adds the results of an entry to the running digest.
func (s *State) updateDigest(results []Result) {
	if s.version.before10() {
		record, err := s.appendDigestRecordV9(s.digestRecord[:0], results)
		if err != nil {
			panic(violationMessage("Encodable", s.index, s.term, err.Error()))
		}
		s.digestRecord = record
	} else {
		s.digestRecord = s.appendDigestRecord(s.digestRecord[:0], results)
	}
	sum := sha256.Sum256(s.digestRecord)
	s.digest = [digestSize]byte(sum[:])
}

// appendDigestRecord appends the input of the next digest: the previous digest, the entry's index,
// T, the epoch and the outcome of each command.
func (s *State) appendDigestRecord(b []byte, results []Result) []byte {
	b = append(b, s.digest[:]...)
	b = appendNumbers(b, int64(s.index), int64(s.t), int64(s.epoch), int64(len(results)))
	for i := range results {
		r := &results[i]
		b = appendOutcome(b, r)
		var answers []byte
		if r.Decided != nil {
			answers = r.Decided.Answers
		}
		b = appendVerdicts(b, answers, &s.digestAnswer)
	}
	return b
}

// appendOutcome appends the code of a result, and the IDs, amounts and durations that it grants. It
// omits texts and hints such as retry times, so that a release can improve them. Each list starts
// with its length.
func appendOutcome(b []byte, r *Result) []byte {
	b = appendNumbers(b, int64(r.Code), int64(r.Session), int64(r.Revision), int64(len(r.Grants)))
	for _, g := range r.Grants {
		b = appendNumbers(b, int64(g.Lease), int64(g.Limit), int64(g.Window), int64(g.Amount),
			int64(g.TTL))
	}
	b = appendNumbers(b, int64(len(r.Parts)))
	for _, p := range r.Parts {
		b = appendNumbers(b, int64(p.Limit), int64(p.Size), int64(p.Period), int64(p.TTL))
	}
	b = appendNumbers(b, int64(len(r.Taken)))
	for _, n := range r.Taken {
		b = appendNumbers(b, int64(n))
	}
	var reservation ReservationStatus
	if r.Reservation != nil {
		reservation = *r.Reservation
	}
	b = appendNumbers(b, int64(reservation.State), int64(reservation.Seq), int64(reservation.Begin),
		int64(len(reservation.Used)))
	for _, used := range reservation.Used {
		b = appendNumbers(b, int64(used.N))
	}
	if r.Spend == nil {
		return appendNumbers(b, 0)
	}
	b = appendNumbers(b, int64(len(r.Spend.Decisions)))
	for i := range r.Spend.Decisions {
		d := &r.Spend.Decisions[i]
		b = appendNumbers(b, int64(d.Outcome), int64(d.Amount), int64(d.TTL))
	}
	return b
}

// appendVerdicts appends the verdict of each direct decision, the duration of each grant, and then
// 0, which is no verdict. It decodes into answer, whose memory it reuses.
func appendVerdicts(b, answers []byte, answer *direct.Answer) []byte {
	for reader := direct.NewAnswerReader(answers); reader.Next(answer); {
		b = appendNumbers(b, int64(answer.Verdict))
		if answer.Verdict == direct.Granted {
			b = appendNumbers(b, int64(answer.Duration))
		}
	}
	return appendNumbers(b, 0)
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}
