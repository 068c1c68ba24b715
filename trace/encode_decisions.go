package trace

import "strconv"

// encoder is appendEvent with shortcuts for the two events that every direct decision causes. It
// writes only the fields that belong to them, and formats a long number once for a whole batch.
type encoder struct{ at, window, ttl lastNumber }

func (enc *encoder) append(b []byte, e *Event) []byte {
	switch {
	case e.At == 0:
	case e.Kind == KindCharge:
		return enc.appendCharge(b, e)
	case e.Kind == KindBatchAdmit:
		return enc.appendBatchAdmit(b, e)
	}
	return appendEvent(b, e)
}

func (enc *encoder) appendCharge(b []byte, e *Event) []byte {
	b = enc.at.append(b, `{"kind":"charge","at":`, e.At)
	b = appendText(b, `,"budget":`, e.Budget)
	b = appendUint(b, `,"limit":`, e.Limit)
	b = appendText(b, `,"key":`, e.Key)
	b = enc.window.append(b, `,"window":`, e.Window)
	b = appendInt(b, `,"amount":`, e.Amount)
	b = appendInt(b, `,"until":`, e.Until)
	b = enc.ttl.append(b, `,"ttl":`, e.TTL)
	b = appendFlag(b, `,"timed":`, e.Timed)
	b = appendInt(b, `,"item":`, e.Item)
	b = appendInt(b, `,"part":`, e.Part)
	return append(appendTerms(b, e), '}', '\n')
}

func (enc *encoder) appendBatchAdmit(b []byte, e *Event) []byte {
	b = enc.at.append(b, `{"kind":"batch_admit","at":`, e.At)
	b = appendUint(b, `,"session":`, e.Session)
	b = appendUint(b, `,"attempt":`, e.Attempt)
	b = appendUint(b, `,"serial":`, e.Serial)
	b = appendInt(b, `,"item":`, e.Item)
	b = appendInt(b, `,"part":`, e.Part)
	b = appendText(b, `,"costs":`, e.Costs)
	return append(appendInt(b, `,"elapsed":`, e.Elapsed), '}', '\n')
}

// lastNumber is the latest value of a field, and its digits.
type lastNumber struct {
	value  int64
	digits []byte
}

// append is like appendInt.
func (n *lastNumber) append(b []byte, name string, v int64) []byte {
	if v == 0 {
		return b
	}
	if v != n.value {
		n.value, n.digits = v, strconv.AppendInt(n.digits[:0], v, 10)
	}
	return append(append(b, name...), n.digits...)
}
