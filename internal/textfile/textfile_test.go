package textfile

import "testing"

func TestDetectTellsBzip2FromText(t *testing.T) {
	for head, want := range map[string]Type{
		"BZh91AY&": Bzip2, "BZh9\x17rE8": Bzip2, "BZhang,pro": Text, "BZh": Text,
	} {
		if got := Detect([]byte(head)); got != want {
			t.Errorf("%q: got type %d, want %d", head, got, want)
		}
	}
}
